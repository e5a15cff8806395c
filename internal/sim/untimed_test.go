package sim_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// recommended is the configuration of the manual: a deadline, no AttemptTimeout, and the default waiting.
var recommended = sim.Options{Wait: true, Untimed: true}

// attemptLog is a Watch that records how attempts end.
type attemptLog struct {
	sim.Watch // nil, because only the members of a cluster cause its other events
	ended     []outcome
}

func (*attemptLog) After(*sim.World)                                {}
func (*attemptLog) Sent(*sim.World, *sim.Member, int, *sim.Attempt) {}
func (*attemptLog) MembersChanged(*sim.World, *sim.Member)          {}
func (*attemptLog) Queued(*sim.World, *sim.Member, int, bool)       {}

func (l *attemptLog) AttemptEnded(_ *sim.World, _ *sim.Member, _ int, a *sim.Attempt, o sim.Outcome, took time.Duration) {
	l.ended = append(l.ended, outcome{n: a.N, took: took, o: o})
}

func standalone(o sim.Options) sim.Strategy {
	o.Standalone = true
	return sim.Murmuration(o)
}

func TestOnlyTheDeadlineEndsAnUntimedAttempt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name            string
		deadline, delay time.Duration
		fate            sim.Fate
		want            sim.Outcome
		after           time.Duration
	}{
		{name: "slow response", delay: 3 * time.Second, want: sim.OK, after: 3 * time.Second},
		{name: "default deadline", fate: sim.Dropped, want: sim.GivenUp, after: sim.DefaultDeadline},
		{name: "long deadline", deadline: 30 * time.Second, fate: sim.Dropped, want: sim.GivenUp, after: 30 * time.Second},
		{name: "too slow to resend", delay: 9910 * time.Millisecond, fate: sim.FailsAfterWork, want: sim.Failed, after: 9910 * time.Millisecond},
	} {
		for _, strategy := range []sim.Strategy{sim.Plain(), standalone(recommended)} {
			var log attemptLog
			w := sim.New(sim.Config{Members: 1, Strategy: strategy, Watch: &log, Services: []sim.ServiceConfig{{CallTimeout: c.deadline}}})
			w.SetLoad(0, 0)
			server := w.Service(0).Servers[0]
			server.Delay, server.Fate = c.delay, func(*sim.Member) sim.Fate { return c.fate }
			w.Begin(0, w.Live()[0])
			w.Run(time.Minute)
			if len(log.ended) != 1 || log.ended[0].o != c.want || log.ended[0].took.Truncate(10*time.Millisecond) != c.after {
				t.Errorf("%s, %s: the attempts are %+v; want one that ends as %q after %v", c.name, strategy.Name, log.ended, c.want, c.after)
			}
		}
	}
}

// The real client loses about 12 calls here, whatever their deadline.
func TestUntimedCallsLeaveAnOverdueEndpoint(t *testing.T) {
	t.Parallel()
	for _, deadline := range []time.Duration{10 * time.Second, 30 * time.Second} {
		server := sim.ServerConfig{Workers: 20} // A request takes 20 ms.
		w := sim.New(sim.Config{
			Seed: 1, Members: 1, Strategy: standalone(recommended),
			Services: []sim.ServiceConfig{{Load: 20, CallTimeout: deadline, Servers: []sim.ServerConfig{server, server}}},
		})
		s := w.Service(0)
		w.Run(10 * time.Second)
		s.Servers[0].Fate = func(*sim.Member) sim.Fate { return sim.Dropped }
		w.Run(30*time.Second + deadline)
		lost := 0
		for second := 10; second < 40; second++ {
			lost += s.Count.Wanted[second] - s.Count.OK[second]
		}
		if t.Logf("%d calls fail with a deadline of %v", lost, deadline); lost == 0 || lost > 25 {
			t.Error("want only the calls of about the first half second to fail")
		}
	}
}

// Without a timeout, no attempt ends in a stall of 8 s. The members must hold calls back after half of the
// deadline, and send them when the server resumes. The server is 60 % busy. A known gap remains at 80 %: it
// then takes so long to show that it is fast again that the oldest waiting calls expire.
func TestUntimedClusterWaitsOutAStall(t *testing.T) {
	t.Parallel()
	service := sim.ServiceConfig{Load: 80, Servers: []sim.ServerConfig{{Capacity: 133}}}
	w := sim.New(sim.Config{Seed: 1, Members: 10, Strategy: sim.Murmuration(recommended), Services: []sim.ServiceConfig{service}})
	s := w.Service(0)
	w.Run(10 * time.Second)
	s.Servers[0].Stall()
	w.Run(8 * time.Second)
	s.Servers[0].Resume(w)
	w.Run(15 * time.Second)
	sent, goodput := s.Servers[0].Arrived(16, 18), s.Count.Goodput(10, 20)
	if t.Logf("%d requests in the last 2 s of the stall; %.1f %% of the calls succeed", sent, 100*goodput); sent > 60 || goodput < .97 {
		t.Error("want at most 60 of about 160 calls to be sent, and 97 % to succeed")
	}
}
