package outlier

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

const tick = 250 * time.Millisecond

func name(i int) string { return fmt.Sprintf("pod-%03d", i) }

// TestLocalEjectionExpires checks that a process that makes no calls for a while stops reporting an
// ejection, and does not apply it when it calls again: the endpoint may have been healthy for
// hours.
func TestLocalEjectionExpires(t *testing.T) {
	var o Local
	siblings := []Sibling{{Name: "a", Stats: new(Stats)}, {Name: "b", Stats: new(Stats)}, {Name: "c", Stats: new(Stats)}}
	bad := siblings[0].Stats
	now := time.Hour
	call := func(a model.Outcome) []Change {
		now += tick
		for _, s := range siblings {
			s.Stats.Add(model.Success, time.Millisecond)
		}
		bad.Add(a, time.Millisecond)
		return o.Step(now, siblings)
	}
	var began time.Duration
	for range 100 {
		if changes := call(model.Failure); len(changes) > 0 {
			began = now
		}
	}
	if began == 0 || bad.EjectedShare() == 0 || bad.Ejection(now+time.Second).Share == 0 {
		t.Fatalf("it fails, and is not avoided: %v", bad.Ejection(now))
	}
	ended := now
	now += 12 * time.Hour
	if a := bad.Ejection(now); a != (model.Avoidance{}) {
		t.Errorf("after the night: %v", a)
	}
	changes := call(model.Success)
	if bad.EjectedShare() > 0 || o.AnyEjected() {
		t.Error("what was known is twelve hours old, and calls still go by it")
	}
	if len(changes) != 1 || changes[0].Ejection.Share > 0 || changes[0].Ejection.Age != ended-began {
		t.Errorf("the log is told %+v, want that it was avoided for %v", changes, ended-began)
	}
}

// TestLocalEjectsNothingInOverload checks that a process ejects no endpoint whose siblings have a
// queue too, because they need its capacity.
func TestLocalEjectsNothingInOverload(t *testing.T) {
	for took, avoids := range map[time.Duration]bool{time.Millisecond: true, 200 * time.Millisecond: false} {
		var o Local
		var siblings []Sibling
		for i := range 5 {
			siblings = append(siblings, Sibling{Name: name(i), Stats: new(Stats), SlowFrom: 100 * time.Millisecond})
		}
		now := time.Hour
		for range 100 {
			now += tick
			for i, s := range siblings {
				for range 8 {
					s.Stats.Add(model.Success, took)
				}
				if i == 0 {
					s.Stats.Add(model.Slow, time.Second)
					s.Stats.Add(model.Slow, time.Second)
					s.Stats.Add(model.Slow, time.Second)
				}
			}
			o.Step(now, siblings)
		}
		if o.AnyEjected() != avoids {
			t.Errorf("answers take %v: %v", took, siblings[0].Stats.Ejection(now))
		}
	}
}
