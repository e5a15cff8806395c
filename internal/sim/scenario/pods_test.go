package scenario

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// oracle uses the pods round-robin, but ejects one from a given time on.
type oracle struct {
	last, ejects int
	from         time.Duration
	sure         bool
}

func (o *oracle) Admit(now time.Duration, a *sim.Attempt) bool {
	o.sure = now >= o.from
	if o.last = (o.last + 1) % pods; o.sure && o.last == o.ejects {
		o.last = (o.last + 1) % pods
	}
	a.Endpoint = o.last
	return true
}

func (o *oracle) End(time.Duration, *sim.Attempt, sim.Outcome, time.Duration) {}

func (o *oracle) Retry(time.Duration, *sim.Attempt, sim.Outcome) (time.Duration, bool) {
	return 0, false
}

func (o *oracle) Ejects(endpoint int) bool { return o.sure && endpoint == o.ejects }

// TestPodFigures checks the figures with clients whose behaviour is known.
func TestPodFigures(t *testing.T) {
	run := func(id string, ejects int, after time.Duration) *PodFigures {
		t.Helper()
		l, err := Find(id)
		if err != nil {
			t.Fatal(err)
		}
		return l[0].Run(Params{N: 20, Seed: 1, Strategy: sim.Strategy{Name: "oracle", New: func(time.Duration, sim.Env) sim.Client {
			return &oracle{ejects: ejects, from: sim.Start + warmUp + after}
		}}}).Pods
	}

	// The bad pod is ejected after a second. Until then a tenth of the calls time out.
	f := run("P2", 0, time.Second)
	if f.Known == nil || *f.Known < 1 || *f.Known > 2 {
		t.Errorf("half of the members eject the pod after %v s, want a little more than 1", f.Known)
	}
	if lost := 1 - f.Goodput; lost < .5/600 || lost > 3./600 || f.Attempts > 0 || f.FalseEjections > 0 {
		t.Errorf("%.4f of the calls fail, want a tenth of the first of 60 s; %d attempts and %.4f wrongly ejected, want none", lost, f.Attempts, f.FalseEjections)
	}
	if f.P99 >= 1 {
		t.Errorf("99 %% of the calls take up to %v s, though far fewer time out", f.P99)
	}

	// A healthy pod is ejected instead, and the bad one takes a ninth of the calls.
	f = run("P2", 5, 0)
	if f.Known != nil || f.FalseEjections < .99/9 || f.FalseEjections > 1./9 {
		t.Errorf("known after %v s, want never; healthy pods are ejected %.4f of the time, want a ninth", f.Known, f.FalseEjections)
	}
	if want := 300 * 58 / 9; f.Attempts < want*9/10 || f.Attempts > want*11/10 || f.P99 != 1 {
		t.Errorf("%d attempts at the bad pod, want about %d; p99 %v s, want the timeout", f.Attempts, want, f.P99)
	}
}

// visitor records the pods that a client calls although no member's discovery lists them.
type visitor struct {
	sim.Client
	late map[int]bool
}

func (v visitor) Admit(now time.Duration, a *sim.Attempt) bool {
	ok := v.Client.Admit(now, a)
	replaced := sim.Start + warmUp + time.Duration(a.Endpoint%pods)*rolloutInterval
	if ok && (a.Endpoint < pods && now >= replaced+maxDiscoveryDelay || a.Endpoint >= pods && now < replaced+minDiscoveryDelay) {
		v.late[a.Endpoint] = true
	}
	return ok
}

// TestRollout checks that members follow the pods, and lose no call to those that have gone: a
// connection that is refused sends the call to another pod at once.
func TestRollout(t *testing.T) {
	l, err := Find("P7")
	if err != nil {
		t.Fatal(err)
	}
	late := map[int]bool{}
	local := sim.Murmuration(sim.Options{Standalone: true})
	begin := local.New
	local.New = func(now time.Duration, e sim.Env) sim.Client { return visitor{begin(now, e), late} }
	f := l[0].Run(Params{N: 20, Seed: 1, Strategy: local}).Pods
	if f.Goodput < 1 || f.P99 > .2 {
		t.Errorf("%.4f of the calls succeed, 99 %% of them within %v s", f.Goodput, f.P99)
	}
	// Ten times, for 1 to 2 s, a tenth of 300 calls a second.
	if f.Attempts < 150 || f.Attempts > 600 {
		t.Errorf("%d attempts at pods that had gone, want about 450", f.Attempts)
	}
	if len(late) > 0 {
		t.Errorf("members called the pods %v before they were there, or more than 2 s after they had gone", late)
	}
}
