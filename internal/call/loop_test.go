package call

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// driver makes one call in virtual time. Its hooks write to the log of its cluster.
type driver struct {
	Loop
	*fakeCluster
	ctx          context.Context
	policy       Policy
	result       attempts.Result
	route        Route
	queue        *waitqueue.Queue
	decided      bool
	decisionWait time.Duration
}

var decisionNames = map[inspect.DecisionKind]string{
	inspect.DecisionTokenGranted: "TokenGranted",
	inspect.DecisionTokenDenied:  "TokenDenied",
	inspect.DecisionRetriesOff:   "RetriesOff",
	inspect.DecisionSharedPause:  "SharedPause",
	inspect.DecisionOutageWait:   "OutageWait",
}

func newDriver(t *testing.T, s Settings, r budget.Rules, result attempts.Result) *driver {
	b, c := newBudget(r)
	d := &driver{fakeCluster: c, ctx: attempts.Serve(t.Context(), 0, false), result: result, route: Route{Endpoint: "a"}}
	d.queue = waitqueue.New(waitqueue.Config{MaxCalls: 1, MaxOutage: time.Hour, ProbeInterval: sec}, nil)
	d.policy = Policy{
		Settings: s, Service: "svc", Budget: b,
		Queue:  func() *waitqueue.Queue { return d.queue },
		OnWait: func(context.Context, string, int, error, time.Duration) { c.note("OnWait") },
		OnQueued: func(_ context.Context, _ string, w inspect.QueueWait) {
			c.note("OnQueued")
			if want := (inspect.QueueWait{Reason: d.Reason, Duration: c.age()}); w != want || d.Waited != want {
				t.Errorf("the hook got %v and the call %v, want %v", w, d.Waited, want)
			}
		},
		OnDecided: func(_ context.Context, got inspect.Decision) {
			c.note(decisionNames[got.Kind])
			d.decided, d.decisionWait = true, got.Wait
			if got.Service != "svc" || got.Reporters != 3 {
				t.Errorf("the decision lacks its service or its evidence: %+v", got)
			}
		},
	}
	return d
}

// next records the result, and waits for what follows.
func (d *driver) next() Action {
	d.Start(&d.policy, attempts.Of(d.ctx))
	d.Failed(clock.Now(), &d.result, &Condition{})
	if d.policy.HasQueue && d.result.Ran() {
		d.Diagnose(false)
	}
	look := func() {
		d.View.Route, d.View.Closed = d.route, d.policy.isClosed()
		if d.policy.Budget != nil && d.policy.Budget.InOutage() {
			d.View.Mode = inspect.RetryNone
		}
		if d.result.Ran() {
			d.View.Next = Again
		}
		if d.policy.HasQueue {
			d.View.Endpoints = 1
		}
	}
	return d.Next(d.ctx, clock.Now(), look, func() { d.note("joined") })
}

// Release implements attempts.Holder.
func (d *driver) Release() { d.note("released") }

func (d *driver) pool() { d.policy.Budget.Pool(0, budget.One) }

func (d *driver) cancelAfter(delay time.Duration) {
	ctx, cancel := context.WithCancel(d.ctx)
	d.ctx = ctx
	time.AfterFunc(delay, cancel)
}

func (d *driver) setTimeout(timeout time.Duration) {
	ctx, cancel := context.WithTimeout(d.ctx, timeout)
	d.ctx = ctx
	time.AfterFunc(2*timeout, cancel)
}

func (d *driver) closeAfter(delay time.Duration) {
	closed := make(chan struct{})
	d.policy.Closed = closed
	time.AfterFunc(delay, func() { close(closed) })
}

// nextCase describes a failed attempt, and what Loop.Next does about it.
type nextCase struct {
	name   string
	result attempts.Result
	budget budget.Rules
	setup  func(*driver)

	do       Action
	stop     error
	from, to time.Duration // These bound the time that Next takes.
	spent    float64
	log      string
}

func checkNext(t *testing.T, s Settings, cases []nextCase) {
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				d := newDriver(t, s, tc.budget, tc.result)
				b := d.policy.Budget
				if tc.setup != nil {
					tc.setup(d)
				}
				do := d.next()
				if do != tc.do || !errors.Is(d.Stop, tc.stop) {
					t.Errorf("action %d with %v, want %d with %v", do, d.Stop, tc.do, tc.stop)
				}
				if took := d.age(); took < tc.from || took > tc.to {
					t.Errorf("it took %v, want %v to %v", took, tc.from, tc.to)
				}
				if got := b.Totals().Spent.Float(); got != tc.spent || (d.Token.Source() == budget.Free) != (got == 0) {
					t.Errorf("it has spent %v and holds %+v, want %v tokens", got, d.Token, tc.spent)
				}
				if got := strings.Join(d.log, " "); got != tc.log {
					t.Errorf("events %q, want %q", got, tc.log)
				}
				// A decision covers the whole delay, except for the first backoff of up to 10 ms.
				if d.decided && (d.age()-d.decisionWait).Abs() > 10*ms {
					t.Errorf("the decision reports a wait of %v after %v", d.decisionWait, d.age())
				}
				if d.Done(); d.queue.Ahead() != 0 {
					t.Error("the call keeps its reservation after Done")
				}
			})
		})
	}
}

var noTokens = budget.Rules{Burst: -1}

func TestNextRetries(t *testing.T) {
	checkNext(t, Settings{}, []nextCase{
		{name: "a retry costs a token", result: unknown,
			do: Retry, to: 10 * ms, spent: 1, log: "OnWait"},
		{name: "a negative BaseDelay means no delay", result: unknown, setup: func(d *driver) { d.policy.Backoff.Base = -1 },
			do: Retry, spent: 1, log: "OnWait"},
		{name: "it is free without a budget", result: unknown, setup: func(d *driver) { d.policy = Policy{} },
			do: Retry, to: 10 * ms},
		{name: "a first attempt is free", result: open, setup: func(d *driver) { d.policy.Backoff.Base = sec },
			do: Retry, from: sec / 2, to: sec, log: "OnWait"},
		{name: "a rejection without a schedule", result: open,
			do: Fail, stop: errAttempt},
		{name: "no token", result: unknown, budget: noTokens,
			do: Fail, stop: ErrBudgetExhausted, log: "denied"},
		{name: "Retry-After holds without a token", result: throttled, budget: noTokens,
			do: Fail, stop: ErrBudgetExhausted, from: 5 * sec, to: 6250 * ms, log: "denied"},
		{name: "no time", result: throttled, setup: func(d *driver) { d.setTimeout(sec) },
			do: Fail, stop: ErrNoTime},
		{name: "cancellation refunds the token", result: throttled, setup: func(d *driver) { d.cancelAfter(sec) },
			do: Fail, stop: context.Canceled, from: sec, to: sec, log: "OnWait"},
		{name: "a transport ends the call", result: throttled, setup: func(d *driver) {
			d.cancelAfter(sec)
			d.ctx = new(attempts.Until).Begin(context.Background(), d.ctx, nil)
		},
			do: Fail, stop: context.Canceled, from: sec, to: sec, log: "OnWait"},
		{name: "Close ends a long backoff", result: throttled, setup: func(d *driver) { d.closeAfter(sec) },
			do: Fail, stop: ErrClosed, from: sec, to: sec, log: "OnWait"},
		{name: "Close spares 3 s of backoff in all", result: throttled, setup: func(d *driver) {
			d.result.Pause = 2 * sec
			d.closeAfter(sec)
			d.next()
			d.policy.Budget.Refund(d.Token)
		},
			do: Fail, stop: ErrClosed, from: 2 * sec, to: 2500 * ms, log: "OnWait"},
		{name: "the fleet pauses", result: unknown, setup: func(d *driver) { d.route.Pushback = sec },
			do: Retry, from: sec, to: 1500 * ms, spent: 1, log: "SharedPause OnWait"},
		{name: "the cluster stops retries", result: unknown, setup: func(d *driver) { d.route.Mode = inspect.RetryNone },
			do: Fail, stop: ErrRetriesOff, log: "RetriesOff"},
		{name: "a local decision is not reported", result: unknown, setup: func(d *driver) { d.route = Route{Mode: inspect.RetryNone} },
			do: Fail, stop: ErrRetriesOff},
		{name: "a breaker stops retries", result: unknown, setup: func(d *driver) { d.route.Mode, d.route.Off = inspect.RetryNone, rejectionError{} },
			do: Fail, stop: rejectionError{}, log: "held"},
	})
}

func TestNextAsksTheFleet(t *testing.T) {
	checkNext(t, Settings{}, []nextCase{
		{name: "it grants a token", result: unknown, setup: func(d *driver) { d.pool(); d.grantAfter = 100 * ms },
			do: Retry, from: 100 * ms, to: 100 * ms, spent: 1, log: "OnWait TokenGranted"},
		{name: "the reserve pays after 250 ms", result: unknown, setup: (*driver).pool,
			do: Retry, from: 250 * ms, to: 260 * ms, spent: 1, log: "OnWait"},
		{name: "or after half of the time", result: unknown, setup: func(d *driver) { d.pool(); d.setTimeout(200 * ms) },
			do: Retry, from: 100 * ms, to: 105 * ms, spent: 1, log: "OnWait"},
		{name: "a denied retry asks again", result: unknown, setup: func(d *driver) { d.pool(); d.denies, d.grantAfter = true, sec },
			do: Hold, from: sec, to: 1150 * ms, spent: 1, log: "OnWait TokenGranted"},
		{name: "for up to 1.5 s", result: unknown, setup: func(d *driver) { d.pool(); d.denies = true },
			do: Fail, stop: ErrBudgetExhausted, from: 1350 * ms, to: 1500 * ms, log: "OnWait denied shortage TokenDenied"},
		{name: "retries end during the backoff", result: unknown, setup: func(d *driver) { d.pool(); d.mode = inspect.RetryNone },
			do: Fail, stop: ErrRetriesOff, to: 10 * ms, log: "OnWait RetriesOff"},
		{name: "a breaker opens during the backoff", result: unknown, setup: func(d *driver) {
			d.pool()
			d.policy.OnWait = func(context.Context, string, int, error, time.Duration) {
				d.downFor, d.operator, d.route.Off = time.Hour, true, rejectionError{}
			}
		}, do: Fail, stop: ErrRetriesOff, to: 10 * ms, log: "held"},
	})
}

func TestRetriesOffQuotesAnEarlierRejection(t *testing.T) {
	checkNext(t, Settings{}, []nextCase{
		{name: "the breaker has closed again", result: unknown, setup: func(d *driver) {
			d.Start(&d.policy, attempts.Of(d.ctx))
			d.view(d.ctx, clock.Now(), func() { d.View.Off = rejectionError{} })
			d.route.Mode = inspect.RetryNone
		}, do: Fail, stop: rejectionError{}, log: "RetriesOff"},
	})
}

func TestNextInASharedOutage(t *testing.T) {
	// Three attempts of a second each would have ended 2 s after the first one.
	checkNext(t, Settings{MaxAttempts: 3, Timeout: sec}, []nextCase{
		{name: "the outage ends", result: timedOut, setup: func(d *driver) { d.downFor = sec },
			do: Hold, from: sec, to: 1150 * ms, spent: 1, log: "OutageWait"},
		{name: "it outlasts the schedule", result: timedOut, setup: func(d *driver) { d.downFor = time.Hour },
			do: Fail, stop: ErrRetriesOff, from: 1850 * ms, to: 2 * sec, log: "OutageWait RetriesOff"},
		{name: "retries stay off", result: timedOut, setup: func(d *driver) { d.downFor, d.route.Mode = sec, inspect.RetryNone },
			do: Fail, stop: ErrRetriesOff, from: sec, to: 1150 * ms, log: "OutageWait RetriesOff"},
		{name: "an operator decides", result: timedOut, setup: func(d *driver) { d.downFor, d.operator = sec, true },
			do: Fail, stop: ErrRetriesOff, log: "RetriesOff"},
	})
}

func TestNextQueues(t *testing.T) {
	perSecond := budget.Rules{PerSecond: 10}
	checkNext(t, Settings{HasQueue: true}, []nextCase{
		{name: "a rejected call", result: atLimit,
			do: Queue, to: ms, log: "joined OnQueued"},
		{name: "a failed call frees its connection", result: throttled, setup: func(d *driver) { d.result.Mark.Holder = d },
			do: Queue, from: 5 * sec, to: 6251 * ms, log: "joined released OnWait OnQueued"},
		{name: "a retry keeps it", result: unavailable, setup: func(d *driver) { d.result.Mark.Holder = d },
			do: Retry, to: 10 * ms, spent: 1, log: "OnWait"},
		{name: "a configured budget pays", result: throttled, budget: perSecond,
			do: Queue, from: 5 * sec, to: 6251 * ms, spent: 1, log: "joined OnWait OnQueued"},
		{name: "but not for a closed port", result: refused, budget: perSecond, setup: func(d *driver) { d.policy.Await = sec },
			do: Queue, from: 25 * ms, to: 50 * ms, log: "joined OnQueued"},
		{name: "a retry without a token", result: unavailable, budget: noTokens,
			do: Queue, from: 250 * ms, to: 500 * ms, log: "denied joined OnWait OnQueued"},
		{name: "the budget cannot pay after the wait", result: unavailable, budget: budget.Rules{Burst: -1, Ratio: 0.1}, setup: func(d *driver) { d.policy.MaxWait = time.Minute },
			do: Fail, stop: ErrBudgetExhausted, from: 250 * ms, to: 500 * ms, log: "denied joined OnWait OnQueued denied"},
		{name: "the wait expires", result: unavailable, budget: noTokens, setup: func(d *driver) { d.policy.MaxWait = 100 * ms },
			do: Fail, from: 100 * ms, to: 100 * ms, log: "denied joined OnWait OnQueued"},
		{name: "the queue is full", result: unavailable, budget: noTokens, setup: func(d *driver) { d.queue.SetConfig(waitqueue.Config{MaxOutage: time.Hour}) },
			do: Fail, stop: ErrBudgetExhausted, log: "denied"},
	})
}

func TestNextKeepsTrying(t *testing.T) {
	oneASecond := budget.Rules{Burst: -1, PerSecond: 1}
	rejected := open
	rejected.Err = rejectionError{temporary: true}
	checkNext(t, Settings{KeepTrying: true}, []nextCase{
		{name: "it needs no token", result: unknown, budget: noTokens,
			do: KeepTrying, from: 125 * ms, to: 250 * ms, log: "denied OnWait"},
		{name: "it waits for PerSecond", result: unknown, budget: oneASecond, setup: func(d *driver) { d.policy.Budget.TakeSpare(clock.Now()) },
			do: KeepTrying, from: sec, to: 1500 * ms, log: "denied OnWait"},
		{name: "the fleet's tokens come first", result: unknown, budget: oneASecond, setup: func(d *driver) { d.pool(); d.rounds, d.grantAfter = 1, 0 },
			do: KeepTrying, from: 250 * ms, to: 500 * ms, spent: 1, log: "OnWait"},
		{name: "it only waits while retries are off", result: unknown, setup: func(d *driver) { d.route = Route{Mode: inspect.RetryNone}; d.cancelAfter(5 * sec) },
			do: Fail, stop: context.Canceled, from: 5 * sec, to: 5 * sec, log: "OnWait"},
		{name: "a first attempt is no retry", result: rejected, setup: func(d *driver) { d.route.Mode = inspect.RetryNone },
			do: KeepTrying, from: 125 * ms, to: 250 * ms, log: "OnWait"},
		{name: "one probe a second in a shared outage", result: unknown, setup: func(d *driver) {
			d.route, d.downFor = Route{}, time.Hour
			d.policy.Budget.LastFailure.Store(int64(clock.Now()))
		},
			do: KeepTrying, from: sec, to: 1250 * ms, log: "OnWait"},
		{name: "unless a breaker paces the probes", result: rejected, setup: func(d *driver) { d.downFor = time.Hour; d.policy.Budget.LastFailure.Store(int64(clock.Now())) },
			do: KeepTrying, from: 125 * ms, to: 250 * ms, log: "OnWait"},
		{name: "the deadline ends it", result: unknown, setup: func(d *driver) { d.rounds = 1; d.setTimeout(100 * ms) },
			do: Fail, stop: ErrNoTime},
	})
}

func TestErrorOfAnUnsentCall(t *testing.T) {
	for _, tc := range []struct {
		name string
		end  func(*driver, time.Duration)
		want error
	}{
		{"cancelled", (*driver).cancelAfter, context.Canceled},
		{"closed", (*driver).closeAfter, ErrClosed},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			d := newDriver(t, Settings{Backoff: backoff.Backoff{Base: 4 * sec}}, budget.Rules{}, open)
			tc.end(d, sec)
			d.next()
			if err, waited := d.Unsent(errAttempt), d.Terms.Request().WaitedFor(); !errors.Is(err, tc.want) || waited != sec {
				t.Errorf("%s: got %v after a reported wait of %v, want %v after 1s", tc.name, err, waited, tc.want)
			}
		})
	}
}

func TestRetryableDecidesWhetherAnErrorIsFinal(t *testing.T) {
	for _, retryable := range []bool{false, true} {
		p := Policy{Retryable: func(error) bool { return retryable }}
		if r := p.Classify(t.Context(), nil, errAttempt); !errors.Is(r.Err, errAttempt) || r.Repeat != retryable {
			t.Errorf("Retryable returns %v: got %+v", retryable, r)
		}
	}
}
