package standalone

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestTicksAreRareUntilSomethingFails(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := New("svc", Listeners{})
		defer c.Close()
		ticksIn := func(d time.Duration) int {
			seen := map[time.Duration]bool{}
			for end := time.Now().Add(d); !time.Now().After(end); time.Sleep(50 * time.Millisecond) {
				synctest.Wait()
				c.mu.Lock()
				seen[c.tickedAt] = true
				c.mu.Unlock()
			}
			return len(seen) - 1
		}
		c.Wake()
		if n := ticksIn(3 * time.Second); n != 3 {
			t.Errorf("%d ticks in 3 s of a healthy service, want 3", n)
		}
		time.Sleep(300 * time.Millisecond)
		c.Alert()
		if n := ticksIn(time.Second); n != 4 {
			t.Errorf("%d ticks in the second after a failure, want 4", n)
		}
	})
}
