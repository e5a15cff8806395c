package routing

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

const (
	ms  = time.Millisecond
	sec = time.Second
	now = time.Hour
)

// fake is an endpoint with a real record. It is healthy until a test changes it.
type fake struct {
	history  History
	place    balancer.Place
	state    evidence.State
	load     limiter.State
	full     bool
	awaiting int
	badCheck bool
}

func (f *fake) History() *History                   { return &f.history }
func (f *fake) Assess(time.Duration) evidence.State { return f.state }
func (f *fake) Advice() *model.Advice               { return &model.Advice{AdmitRatio: model.AdmitAll} }
func (f *fake) LimiterState() limiter.State         { return f.load }
func (f *fake) HasSpareCapacity() bool              { return !f.full }
func (f *fake) AwaitingResponse() int               { return f.awaiting }
func (f *fake) CheckFails() bool                    { return f.badCheck }

func newFake(priority int) *fake {
	f := &fake{place: balancer.Place{Priority: priority, Weight: 1}, state: evidence.State{Healthy: true, Carries: true}}
	f.history.Outcomes = new(evidence.Record)
	return f
}

func (f *fake) respondsIn(latency time.Duration) {
	for range 100 {
		f.history.Outcomes.AddLatency(latency)
	}
}

func (f *fake) succeededAt(at time.Duration) { f.history.Outcomes.Add(at, model.Success, 0) }

func (f *fake) unhealthy() { f.state.Healthy, f.state.Carries = false, false }

// fails lets attempts end with the outcome o, so that the endpoint counts as failing.
func (f *fake) fails(o model.Outcome) {
	f.unhealthy()
	f.history.Outcomes.AddForRouting(now, now, o, probing.Failure{Opened: true})
}

func (f *fake) overdue() {
	f.unhealthy()
	f.respondsIn(10 * ms)
	for at := now - 2*sec; at < now-sec; at += 200 * ms {
		f.history.Outcomes.AwaitResponse(at)
	}
	f.history.Outcomes.CheckOverdue(now)
}

func (f *fake) failsCheck() {
	f.history.Outcomes.SetFailsCheck(true)
	f.state.Use = evidence.FailsCheck
	f.state.Carries = false
	f.badCheck = true
}

func (f *fake) pauses() {
	f.unhealthy()
	f.state.Use = evidence.Pausing
}

func (f *fake) keepsThrottling() {
	for range 10 {
		f.history.Outcomes.CallThrottled(now, false)
	}
}

// onlyErrors records a streak of final errors, such as 404, that ends at the given time.
func onlyErrors(u *evidence.Usefulness, at time.Duration) {
	for range 10 {
		u.Erred(at, true)
	}
}

// scene is a call to a primary that has a standby.
type scene struct {
	primary, standby *fake
	all              []*fake
	call             Call
}

// add adds a healthy endpoint. The priority 0 makes it a sibling of the primary.
func (x *scene) add(priority int) *fake {
	f := newFake(priority)
	x.all = append(x.all, f)
	return f
}

func (x *scene) set() *Set {
	var s Set
	var places []balancer.Place
	for _, f := range x.all {
		places = append(places, f.place)
		s.Endpoints = append(s.Endpoints, f)
	}
	s.Table = new(balancer.NewTable("", places))
	return &s
}

func (x *scene) route() Decision {
	return x.set().Route(x.primary, &x.call, now, func() float64 { return 0 })
}

func (x *scene) skips() bool { return x.route().Skip }

func unchanged(*scene) {}

// rules is a table of changes to a scene, each with the result that it should have.
type rules[T comparable] []struct {
	name   string
	change func(*scene)
	want   T
}

// check runs setup and one change on a new scene for each case, and compares the result.
func (table rules[T]) check(t *testing.T, setup func(*scene), result func(*scene) T) {
	t.Helper()
	for _, tc := range table {
		x := &scene{call: Call{Left: time.Minute}}
		x.primary = x.add(0)
		x.standby = x.add(1)
		setup(x)
		tc.change(x)
		if got := result(x); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}
