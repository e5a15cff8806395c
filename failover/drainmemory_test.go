package failover

import (
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestAFinishedDrainFreesItsTables(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g, err := New("svc", Config{Endpoints: []Endpoint{{Name: "a"}, {Name: "b"}}})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		before := weak.Make(g.table.Load())
		if err := g.Drain("a"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		g.pickFirst(0)
		runtime.GC()
		if before.Value() != nil {
			t.Error("the table from before the drain is still reachable")
		}
	})
}
