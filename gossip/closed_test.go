package gossip

import (
	"crypto/rand"
	"runtime"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestClosedMemberIsReleased checks that the memory of a closed member is released, at the latest when the
// timers have ended that memberlist starts for members that it suspects. The other members forget the
// closed member as well.
func TestClosedMemberIsReleased(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 5, 3)
		f.until(t, "complete lists", time.Minute, f.complete(5))
		var gone []weak.Pointer[cluster]
		f.net.Split(f.members[3].Addr(), f.members[4].Addr())
		time.Sleep(5 * time.Second) // they suspect others
		for _, i := range []int{4, 3} {
			gone = append(gone, weak.Make(f.members[i].cluster))
			if err := f.members[i].Close(); err != nil {
				t.Error(err)
			}
			f.members, f.eps = f.members[:i], f.eps[:i]
			clear(f.members[i:cap(f.members)])
			clear(f.eps[i:cap(f.eps)])
		}
		f.until(t, "short lists", time.Minute, f.complete(3))
		held := func() (n int) {
			time.Sleep(2 * time.Second) // virtual seconds are cheap, and a garbage collection is not
			runtime.GC()
			for _, p := range gone {
				if p.Value() != nil {
					n++
				}
			}
			return n
		}
		f.until(t, "closed members let go", time.Minute, func() bool { return held() == 0 })
	})
}

// TestEndpointsMadeWhileClosing checks that Close also ends an override for endpoints that the
// program begins to use at the same moment. Nothing else would ever end it.
func TestEndpointsMadeWhileClosing(t *testing.T) {
	key, operators := operator(1)
	for round := range 50 {
		m, err := tryJoin(t.Context(), Config{Operators: operators})
		if err != nil {
			t.Fatal(err)
		}
		o := anOrder(ForceOpen)
		o.Endpoint = ""
		if _, err := m.PlaceOverride(signed(t, key, o)); err != nil {
			t.Fatal(err)
		}
		payments := upstream.Resolve(m, "payments")
		var made sync.WaitGroup
		begun := make(chan struct{}, 1)
		for range 4 {
			made.Go(func() {
				for range 10 {
					payments.Endpoint(rand.Text())
					select {
					case begun <- struct{}{}:
					default:
					}
				}
			})
		}
		<-begun
		if err := m.Close(); err != nil {
			t.Error(err)
		}
		made.Wait()
		for _, ep := range payments.Endpoints() {
			if a := ep.Advice(); a.InForce() {
				t.Fatalf("round %d: an endpoint is still under an order: %+v", round, a)
			}
		}
	}
}
