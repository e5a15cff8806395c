// Package outcometest lets the tests of the HTTP and gRPC transports check how breakers count their
// attempts.
package outcometest

import (
	"slices"
	"sync"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
)

// Recorder records the outcomes that breakers count, in order. The zero Recorder is ready to use,
// and is safe for concurrent use.
type Recorder struct {
	mu   sync.Mutex
	seen []breaker.Outcome
	errs []error
}

// Classify records an outcome. Use it as breaker.Config.Classify; it does not change how the
// breaker counts.
func (e *Recorder) Classify(err error) breaker.Outcome {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.seen = append(e.seen, breaker.DefaultClassify(err))
	e.errs = append(e.errs, err)
	return breaker.OutcomeDefault
}

// Seen returns the outcomes that were recorded so far.
func (e *Recorder) Seen() []breaker.Outcome {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.seen)
}

// Want reports a test error unless exactly these outcomes were recorded, in this order.
func (e *Recorder) Want(t testing.TB, want ...breaker.Outcome) {
	t.Helper()
	if seen := e.Seen(); !slices.Equal(seen, want) {
		t.Errorf("evidence is %v, want %v (1 success, 2 failure, 3 neutral); errors %v", seen, want, e.errs)
	}
}
