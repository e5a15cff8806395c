package simbreaker

import (
	"math/rand/v2"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// subject says which original to play a trace on, and how to handle the jitter of its open time.
// The test cannot set the source of that jitter.
type subject struct {
	original func(breaker.Config) original
	jitter   jitter
	openTime []time.Duration
	before   int // how often advice may be published before the original is created
}

type jitter uint8

const (
	// The test reads from the original's refusals how long it stays open, and sets the stand-in's
	// open time to that. Then both must agree to the nanosecond.
	jitterRead jitter = iota
	// Each machine has its own jitter, and no step ends where the two may differ: from OpenTimeout
	// to 1.1 OpenTimeout after an opening. Nothing else may depend on the jitter, so the open time
	// must be so short that a probe is given up after 10 s in any case.
	jitterSkipped
	// The original has no jitter, and never begins a new life because of a slow probe or because it
	// was unused. So each probe ends in time, and the stand-in is kept from expiring.
	jitterNone
)

var (
	byDo = subject{
		original: func(c breaker.Config) original { return doer{breaker.New("a", c)} },
		openTime: []time.Duration{2 * time.Second, 9, 1, 30 * time.Millisecond, 0, 12 * time.Second},
		before:   2,
	}
	byAllow = subject{
		original: func(c breaker.Config) original { return allower{doer{breaker.New("a", c)}} },
		openTime: byDo.openTime,
		before:   2,
	}
	byDoUntouched = subject{
		original: byDo.original, jitter: jitterSkipped,
		openTime: []time.Duration{2 * time.Second, 9, 9 * time.Second, 30 * time.Millisecond},
		before:   2,
	}
	byGobreaker = subject{
		original: newPlain, jitter: jitterNone,
		openTime: byDo.openTime,
	}
)

// forever is a timeout so long that the concurrency limit, which the stand-in lacks, admits all
// attempts. The limit still closes if many consecutive attempts fail after a long time; see
// twins.run.
const forever = 1e6 * time.Hour

// follows checks that the stand-in behaves like a subject on random traces.
func follows(t *testing.T, s subject) {
	t.Helper()
	property.Check(t, func(r *rapid.T) {
		if err := play(t, s, drawTrace(r, s), nil); err != nil {
			r.Fatal(err)
		}
	})
}

func TestFollowsDo(t *testing.T)               { follows(t, byDo) }
func TestFollowsAllow(t *testing.T)            { follows(t, byAllow) }
func TestFollowsWithItsOwnJitter(t *testing.T) { follows(t, byDoUntouched) }
func TestFollowsGobreaker(t *testing.T)        { follows(t, byGobreaker) }

// The concurrency limit does not count a request as in flight once later ones have overtaken it.
// The process then calls sequentially, so its timeouts open the breaker.
func TestFollowsWithAnOvertakenRequest(t *testing.T) {
	tr := trace{Config: Config{OpenTimeout: 12 * time.Second}, Alone: true, Steps: []step{
		{Do: begin, Attempt: 1},
		{Do: wait, Wait: 7 * time.Second},
		{Do: call, Times: 21, Attempt: 1, Result: success},
		{Do: call, Times: 11, Attempt: 1, Result: timeout},
	}}
	if err := play(t, byDo, tr, nil); err != nil {
		t.Error(err)
	}
}

// Overlapping calls leave a streak of failures that outlasts a window which advances in steps. A
// neutral outcome is no such step, so the streak has expired when the last calls fail.
func TestFollowsWithALateNeutralOutcome(t *testing.T) {
	tr := trace{Config: Config{Window: time.Second, OpenTimeout: 10 * time.Second, ConsecutiveFailures: 3}, Alone: true, Steps: []step{
		{Do: begin, Attempt: 1},
		{Do: begin, Attempt: 1},
		{Do: wait, Wait: 200 * time.Millisecond},
		{Do: call, Times: 1, Attempt: 1, Result: failure},
		{Do: call, Times: 1, Attempt: 1, Result: success},
		{Do: land, Result: failure},
		{Do: wait, Wait: 900 * time.Millisecond},
		{Do: land, Result: result{breaker.Neutral(errDown), model.Neutral}},
		{Do: wait, Wait: 900 * time.Millisecond},
		{Do: call, Times: 4, Attempt: 1, Result: failure},
	}}
	if err := play(t, byDo, tr, nil); err != nil {
		t.Error(err)
	}
}

// machine has the methods of a stand-in that the tests use.
type machine interface {
	Allow(now time.Duration, a *model.Advice) (Ticket, bool)
	Done(now time.Duration, t Ticket, o model.Outcome, a *model.Advice)
	State(now time.Duration, a *model.Advice) State
}

// play plays a trace on a subject and on a stand-in, in virtual time, and reports the first
// difference. wrong, if not nil, replaces the stand-in by a faulty one.
func play(t *testing.T, s subject, tr trace, wrong func(*Breaker) machine) (difference error) {
	t.Helper()
	virtualtime.Test(t, func(*testing.T) {
		w := &twins{jitter: s.jitter, began: time.Now(), born: tr.Born}
		c := breaker.Config{
			Service: "svc", Window: tr.Config.Window, OpenTimeout: tr.Config.OpenTimeout, MinRequests: tr.Config.MinRequests,
			FailureRatio: tr.Config.FailureRatio, ConsecutiveFailures: tr.Config.ConsecutiveFailures,
			AttemptTimeout: forever,
		}
		if !tr.Alone {
			cl := &cluster{upstream.NewService("svc")}
			c.Cluster, w.cluster, w.advice = cl, cl, cl.endpoint().Advice()
		} else if s.jitter != jitterNone { // Unlike gobreaker, a Breaker has a concurrency limit even without a cluster.
			w.advice = &upstream.Standalone
			tr.Config.Sequential = func(time.Duration) bool { return w.original.status().InFlight == 0 }
		}
		for _, a := range tr.Before {
			w.publish(a)
		}
		w.original = s.original(c)
		var random *rand.Rand
		if s.jitter != jitterNone {
			random = rand.New(rand.NewPCG(1, 2))
		}
		if w.cluster != nil {
			tr.Config.Sequential = func(time.Duration) bool {
				is := w.cluster.endpoint().LimiterState(clock.Now())
				return is.InFlight == 0 && is.AdmitRatio == 1
			}
		}
		if tr.Born == 0 {
			w.standIn = New(tr.Config, random, w.advice)
		} else {
			w.standIn = NewAt(tr.Born, tr.Config, random, w.advice)
		}
		w.machine = w.standIn
		if wrong != nil {
			w.machine = wrong(w.standIn)
		}
		difference = w.run(tr)
	})
	return difference
}

// cluster is a cluster that gives the advice that a trace publishes.
type cluster struct{ service *upstream.Service }

func (c *cluster) CoordService(string) coord.Service { return c.service }
func (c *cluster) endpoint() *upstream.Endpoint      { return c.service.Endpoint("a") }
