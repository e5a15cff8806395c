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
	var o Own
	siblings := []Sibling{{Name: "a", Calls: new(Calls)}, {Name: "b", Calls: new(Calls)}, {Name: "c", Calls: new(Calls)}}
	bad := siblings[0].Calls
	now := time.Hour
	call := func(a model.Outcome) []Change {
		now += tick
		for _, s := range siblings {
			s.Calls.Add(model.Success, time.Millisecond)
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
	if began == 0 || bad.Avoid() == 0 || bad.Avoided(now+time.Second).Share == 0 {
		t.Fatalf("it fails, and is not avoided: %v", bad.Avoided(now))
	}
	ended := now
	now += 12 * time.Hour
	if a := bad.Avoided(now); a != (model.Avoidance{}) {
		t.Errorf("after the night: %v", a)
	}
	changes := call(model.Success)
	if bad.Avoid() > 0 || o.Some() {
		t.Error("what was known is twelve hours old, and calls still go by it")
	}
	if len(changes) != 1 || changes[0].Avoided.Share > 0 || changes[0].Avoided.Age != ended-began {
		t.Errorf("the log is told %+v, want that it was avoided for %v", changes, ended-began)
	}
}

// TestLocalEjectsNothingInOverload checks that a process ejects no endpoint whose siblings have a
// queue too, because they need its capacity.
func TestLocalEjectsNothingInOverload(t *testing.T) {
	for took, avoids := range map[time.Duration]bool{time.Millisecond: true, 200 * time.Millisecond: false} {
		var o Own
		var siblings []Sibling
		for i := range 5 {
			siblings = append(siblings, Sibling{Name: name(i), Calls: new(Calls), SlowFrom: 100 * time.Millisecond})
		}
		now := time.Hour
		for range 100 {
			now += tick
			for i, s := range siblings {
				for range 8 {
					s.Calls.Add(model.Success, took)
				}
				if i == 0 {
					s.Calls.Add(model.Slow, time.Second)
					s.Calls.Add(model.Slow, time.Second)
					s.Calls.Add(model.Slow, time.Second)
				}
			}
			o.Step(now, siblings)
		}
		if o.Some() != avoids {
			t.Errorf("answers take %v: %v", took, siblings[0].Calls.Avoided(now))
		}
	}
}
