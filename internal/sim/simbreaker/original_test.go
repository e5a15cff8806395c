package simbreaker

import (
	"context"
	"errors"
	"reflect"
	"testing/synctest"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// original is an implementation with which the stand-in is compared. It uses the virtual time of
// its bubble.
type original interface {
	// begin starts an attempt. If the attempt is allowed, end ends it.
	begin(s step) (got decision, end func(result))
	// call begins and ends an attempt at once.
	call(s step) decision
	state() State
	hasten() bool
	// status is read only for the concurrency limit and its count of in-flight requests.
	status() breaker.Status
	// openFor returns how long an open machine stays open, counted from its opening. It is called
	// only while the machine refuses attempts.
	openFor() time.Duration
}

// decision is a machine's decision about an attempt.
type decision uint8

const (
	went      decision = iota
	refused            // by the local machine
	throttled          // by advice, before the local machine was asked
	limited            // by the concurrency limit
)

func (a decision) String() string { return [...]string{"went", "refused", "throttled", "limited"}[a] }

func decisionOf(err error) decision {
	var e *breaker.OpenError
	switch {
	case !errors.As(err, &e):
		return went
	case e.Window > 0:
		return limited
	case e.Source == inspect.SourceLocal:
		return refused
	}
	return throttled
}

// doer is a Breaker that is used through Do, which runs the whole attempt.
type doer struct{ b *breaker.Breaker }

func (m doer) do(n int, end func() result) (got decision) {
	ctx, _ := attempts.Of(context.Background()).Begin(context.Background(), context.Background(), n, 0, clock.Now())
	ran := false
	defer func() {
		if ran {
			_ = recover() // the panic of the guarded function
			got = went
		}
	}()
	return decisionOf(m.b.Do(ctx, func(context.Context) error {
		ran = true
		r := end()
		if r.Err == errPanic {
			panic(r.Err)
		}
		return r.Err
	}))
}

func (m doer) call(s step) decision { return m.do(s.Attempt, func() result { return s.Result }) }

func (m doer) begin(s step) (decision, func(result)) {
	how, done := make(chan result), make(chan decision, 1)
	go func() { done <- m.do(s.Attempt, func() result { return <-how }) }()
	synctest.Wait()
	select {
	case got := <-done:
		return got, nil
	default:
		return went, func(r result) { how <- r; <-done }
	}
}

func (m doer) state() State { return State(m.b.State()) }

// hasten does what a group does with the record that it shares with its breaker.
func (m doer) hasten() bool {
	record := reflect.ValueOf(m.b).Elem().FieldByName("record")
	return (*health.Record)(record.UnsafePointer()).Hasten(false)
}

func (m doer) status() breaker.Status { return m.b.Status() }

func (m doer) openFor() time.Duration {
	var e *breaker.OpenError
	if !errors.As(m.b.Do(context.Background(), func(context.Context) error { return nil }), &e) {
		return 0
	}
	return e.RetryIn + e.Age
}

// allower is a Breaker that is used through Allow, and through Do for retries and where a
// step asks for it. Both use the same machine.
type allower struct{ doer }

func (m allower) begin(s step) (decision, func(result)) {
	if !s.Once || s.Attempt > 1 {
		return m.doer.begin(s)
	}
	done, err := m.b.Allow()
	return decisionOf(err), func(r result) { done(r.Err); done(errDown) } // the second call has no effect
}

func (m allower) call(s step) decision {
	got, end := m.begin(s)
	if got == went {
		end(s.Result)
	}
	return got
}

// plain is gobreaker itself, with the local rule written again for the test.
type plain struct {
	g       *gobreaker.TwoStepCircuitBreaker[any]
	timeout time.Duration
}

var errAside = errors.New("neither")

func newPlain(from breaker.Config) original {
	c := Config{
		Window: from.Window, OpenTimeout: from.OpenTimeout,
		MinRequests: from.MinRequests, FailureRatio: from.FailureRatio, ConsecutiveFailures: from.ConsecutiveFailures,
	}.rules()
	var all model.FailureRuns
	return plain{timeout: c.OpenTimeout, g: gobreaker.NewTwoStepCircuitBreaker[any](gobreaker.Settings{
		Interval: c.Window, BucketPeriod: c.Window / 10, Timeout: c.OpenTimeout,
		IsExcluded: func(err error) bool { return err == errAside },
		ReadyToTrip: func(n gobreaker.Counts) bool {
			all.Add(n.ConsecutiveFailures, n.TotalSuccesses)
			if c.ConsecutiveFailures > 0 && n.ConsecutiveFailures >= uint32(c.ConsecutiveFailures) && !(c.ConsecutiveFailures >= model.DefaultConsecutiveFailures && all.ByChance(n.TotalFailures)) {
				return true
			}
			done := n.TotalFailures + n.TotalSuccesses
			return c.MinRequests > 0 && done >= uint32(c.MinRequests) &&
				float64(n.TotalFailures) >= c.FailureRatio*float64(done)
		},
		OnStateChange: func(string, gobreaker.State, gobreaker.State) { all = model.FailureRuns{} },
	})}
}

func (m plain) begin(step) (decision, func(result)) {
	done, err := m.g.Allow()
	if err != nil {
		return refused, nil
	}
	return went, func(r result) {
		switch r.Outcome {
		case model.Success:
			done(nil)
		case model.Neutral:
			done(errAside)
		default:
			done(errDown)
		}
	}
}

func (m plain) call(s step) decision {
	got, end := m.begin(s)
	if got == went {
		end(s.Result)
	}
	return got
}

func (m plain) state() State {
	switch m.g.State() {
	case gobreaker.StateOpen:
		return Open
	case gobreaker.StateHalfOpen:
		return HalfOpen
	default:
		return Closed
	}
}

func (m plain) openFor() time.Duration { return m.timeout }

func (m plain) status() breaker.Status { return breaker.Status{} }

func (m plain) hasten() bool { panic("gobreaker cannot be hastened") }
