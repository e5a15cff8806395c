package upstream

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func names(s *Service) (all []string) {
	for _, e := range s.Endpoints() {
		all = append(all, e.Name())
	}
	return all
}

// TestEndpointsAreHeld checks that an endpoint is kept while it has a holder, and afterwards until
// Forget.
func TestEndpointsAreHeld(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := NewService("svc")
		kept := s.Endpoint("kept")
		first, done := s.Hold("a")
		second, doneToo := s.Hold("a")
		if first != second || first == kept {
			t.Fatal("two who hold one endpoint have two, or two endpoints are one")
		}
		begun := clock.Now()
		time.Sleep(time.Second)
		done()
		done() // a second call does nothing
		s.Forget(clock.Now())
		if len(s.Endpoints()) != 2 {
			t.Fatalf("%q are left of two that are held", names(s))
		}
		doneToo()
		s.Forget(begun)
		if again, done := s.Hold("a"); again != first {
			t.Error("it was forgotten too early")
		} else {
			done()
		}
		s.Forget(clock.Now())
		if len(s.Endpoints()) != 1 || s.Endpoints()[0] != kept {
			t.Errorf("%q are left", names(s))
		}
		if s.Endpoint("a") == first {
			t.Error("what was forgotten came back")
		}
	})
}

// TestUnusedEndpointIsEvicted checks that a full table evicts the endpoint that has had no holder
// for longest. If all are held, the function set by WhenFull is called.
func TestUnusedEndpointIsEvicted(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := NewService("svc")
		var refused []string
		s.WhenFull(func(e string) { refused = append(refused, e) })
		var done [model.MaxEndpoints]func()
		for i := range done {
			_, done[i] = s.Hold(fmt.Sprint(i))
		}
		for _, i := range []int{7, 3} {
			done[i]()
			time.Sleep(time.Second)
		}
		for i, gone := range []string{"7", "3"} {
			if s.Endpoint(fmt.Sprint("new-", i)) == nil {
				t.Fatal("no room")
			}
			for _, name := range names(s) {
				if name == gone {
					t.Errorf("%q is still there", gone)
				}
			}
		}
		e, none := s.Hold("one too many")
		none()
		if e != nil || len(refused) != 1 || refused[0] != "one too many" {
			t.Errorf("got %v, and %q were refused", e, refused)
		}
	})
}

// Callers that still use a forgotten endpoint follow local rules, whatever was in force.
func TestForgottenEndpointIsLocal(t *testing.T) {
	s := NewService("svc")
	e, done := s.Hold("a")
	dim := model.Advice{AdmitRatio: model.RatioOf(.1), Mode: inspect.RetryNone, Source: inspect.SourceCluster}
	e.Publish(dim)
	done()
	if !e.Advice().InForce() {
		t.Fatal("forgotten at once")
	}
	s.Forget(clock.Now())
	for range 2 {
		if a := e.Advice(); a.InForce() || a.Generation != 1 {
			t.Errorf("in force is %+v", a)
		}
		e.Publish(dim) // by a driver that has not noticed
	}
}
