// Package health has what a process knows of an endpoint from its own attempts. Each Attempt writes it, a breaker judges by it, and the
// group that the breaker belongs to chooses endpoints by it.
package health

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Record is what one breaker knows of its endpoint. It is safe for concurrent use once it is open.
//
// A group makes the Record itself, and gives it to breaker.New as the Cluster. So the breaker shares the group's hold on the
// service, and takes no further room in the cluster.
type Record struct {
	Service *upstream.Service // of the group; nil outside of one

	// As the breaker is configured.
	Owner      string       // the name of what the endpoint belongs to
	Timeout    atomic.Int64 // the attempt timeout, as a time.Duration
	Classifies bool         // even a success has to be judged
	Standalone bool         // it belongs to no group and no cluster, and has a concurrency limit of its own
	Hooked     bool         // a hook wants to know of refusals

	Shared *upstream.Endpoint // what all users in this process count, and the advice; nil: local only
	User   *upstream.User     // tells them what only this one knows
	Breaker

	OnlyOne atomic.Bool // no other endpoint could take its calls, and the user leaves it to the breaker how long it stays open
	Streak  model.Streak
	Latency quantile.Median // of the attempts that succeed
	GivenUp GivenUp
	Losses  Losses
	nesting nesting

	OwnOpenTimeout atomic.Bool // the program has set how long the breaker stays open
	SingleAttempt  atomic.Bool // the program allows calls only one attempt

	costlyFailure atomic.Bool // the last failure was a timeout, or an error that ends its call
	stalled       atomic.Bool // an attempt has timed out on a new connection, as only the HTTP transport can tell

	hangs atomic.Pointer[hangs] // nil until an attempt without any timeout has failed

	awayAt    atomic.Int64 // when the last attempt did not reach the endpoint; 0 if it did
	leftAt    atomic.Int64 // when a cancelled attempt last counted
	renewedAt atomic.Int64 // when an attempt was last told to use a new connection
}

// Breaker is what only the state machine of a breaker can say or do.
type Breaker interface {
	upstream.Own

	// Enter asks it to let an attempt through, and says whether that is the probe. The Pass is nil if it has no say.
	Enter(a *model.Advice, t *attempts.Terms, retry bool, now time.Duration) (p Pass, probe bool, refusal error)

	// Judge returns the outcome of an attempt, and passes on what else its error says.
	Judge(Ending) model.Outcome

	// Dimmed returns the refusal of an attempt by advice, and Crowded that of one for which the window has no room.
	Dimmed(a *model.Advice, c criticality.Class, retry bool) error
	Crowded(now time.Duration, surge, retry bool) error

	// Refused tells of a refusal: the hook, and the request that is being served, if there is one. timeout is how long the attempt
	// might have taken.
	Refused(ctx context.Context, refusal error, r *attempts.Request, timeout time.Duration)

	// Made reports whether a rejection is one of this breaker's.
	Made(rejection error) bool

	// Accepts reports whether it lets diverted attempts through.
	Accepts() bool

	// Deserted reports whether it is open because nobody listened, as far as the last attempts could tell at once. Then a probe
	// costs nothing.
	Deserted() bool

	// Hasten lets the next call through as the probe before OpenTimeout has passed, for callers
	// that have no other endpoint to turn to. It returns false and changes nothing unless the
	// breaker has been open for half a second, or less if nobody listens there, and by its own rules
	// rather than by advice. That time doubles with each hastened probe that times out, up to
	// OpenTimeout.
	Hasten() bool

	// Expedite is Hasten for the probes of a wait queue, which sets their pace itself. It does not
	// need the half second, unless the last probe has timed out.
	Expedite() bool
}

// Pass is the permission of a state machine for an attempt.
type Pass interface {
	// Succeeded and End tell how the attempt has ended, once the window has been told. spread differs from call to call.
	Succeeded(spread uint32)
	End(o model.Outcome, err error, now time.Duration)
}

// CoordService implements upstream.Cluster.
func (r *Record) CoordService(string) coord.Service { return r.Service }

// Open begins the record of a breaker. shared may be nil.
func (r *Record) Open(shared *upstream.Endpoint, b Breaker) {
	r.Shared, r.Breaker = shared, b
	r.User = shared.Join(b)
}

// Advice returns the advice in force.
func (r *Record) Advice() *model.Advice { return r.Shared.Advice() }

// Window returns the state of this process's window.
func (r *Record) Window() limiter.State { return r.Shared.Window(clock.Now()) }

// Silent reports whether the endpoint answers nobody at present.
func (r *Record) Silent() bool { return !r.Shared.Calm() && r.Window().Unresponsive }

// HasRoom reports whether this process may have one more call, or retry, under way.
func (r *Record) HasRoom(retry bool) bool {
	return r.Shared.HasRoom(clock.Now(), r.Advice(), upstream.Asker{Retry: retry})
}

// Takes reports whether there is room for an attempt that failed or was refused at another endpoint, the caller's home. It counts
// and reserves nothing.
func (r *Record) Takes() bool { return r.HasRoom(false) && r.Accepts() }

// NoRetry returns the refusal of a retry for which the window has no room.
func (r *Record) NoRetry() error { return r.Crowded(clock.Now(), false, true) }

// probesEarly reports whether a probe of the shared circuit breaker may pass this process's open
// breaker. It may not if that risks a call that another endpoint would have served.
func (r *Record) probesEarly(t *attempts.Terms) bool {
	harmless := r.Unreached() || !r.costlyFailure.Load() && !r.SingleAttempt.Load() && t.Attempts != 1
	return !r.OwnOpenTimeout.Load() && (r.Service == nil || r.OnlyOne.Load() || harmless)
}

// Reached notes whether an attempt has reached the endpoint. It has not if its name does not resolve, or nothing listens there.
func (r *Record) Reached(is bool) {
	if !is {
		r.awayAt.Store(int64(clock.Now()))
	} else if r.Unreached() {
		r.awayAt.Store(0)
	}
}

// Unreached reports whether the last attempt did not reach the endpoint.
func (r *Record) Unreached() bool { return r.awayAt.Load() != 0 }

// Away is Unreached if that was less than a minute ago. After that the endpoint may be back, and if calls went on passing it over,
// nobody would find out.
func (r *Record) Away() bool {
	at := r.awayAt.Load()
	return at != 0 && clock.Now()-time.Duration(at) < time.Minute
}

// Clean reports whether the last attempts reached the endpoint and succeeded.
func (r *Record) Clean() bool { return r.Streak.Clean() && !r.Unreached() }

// SameLeave reports whether an attempt was cancelled so soon after another one that has counted that no answer was due between them.
// Who closes a page with a dozen slow charts has lost patience once, and not a dozen times in a row. Nor can a stranger make up a row
// of failures between two requests of others.
//
// That holds only until callers have left hangUps times without any answer in between. Then every such attempt counts.
func (r *Record) SameLeave() bool {
	if r.abandoned() {
		return false
	}
	last, now := r.leftAt.Load(), int64(clock.Now())
	if last != 0 && now-last < int64(r.GivenUp.Gap()) || !r.leftAt.CompareAndSwap(last, now) {
		return true
	}
	r.GivenUp.left.Add(1)
	return false
}

// hangUps is how often callers must have cancelled overdue attempts, at separate times and without any
// answer in between, before the endpoint counts as unresponsive.
const hangUps = 3

// abandoned reports whether callers keep hanging up because the endpoint answers nobody.
func (r *Record) abandoned() bool { return r.GivenUp.left.Load() >= hangUps }

// Losses knows when connections to an endpoint were last lost. The zero Losses is ready to use, and safe for concurrent use.
type Losses struct{ at atomic.Int64 }

// IsNew takes in that an attempt has lost the connection that it had from a time on. It returns false if another attempt has
// reported that already: one that ended while this one was running. When a load balancer is replaced, a dozen requests fail with
// it, but they are not a dozen failures in a row. An endpoint that loses every connection is still found out, by the attempts that
// start later.
func (l *Losses) IsNew(since time.Duration) bool {
	for {
		last := l.at.Load()
		if last != 0 && since <= time.Duration(last) {
			return false
		}
		if l.at.CompareAndSwap(last, int64(clock.Now())) {
			return true
		}
	}
}
