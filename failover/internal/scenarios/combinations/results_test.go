package combinations

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"weak"

	"github.com/murmuration-go/murmuration/failover"
)

// totals show how much the worlds have exercised.
type totals struct {
	calls, failed, requests, faults, changes atomic.Int64
}

func (t *totals) add(other *totals) {
	t.calls.Add(other.calls.Load())
	t.failed.Add(other.failed.Load())
	t.requests.Add(other.requests.Load())
	t.faults.Add(other.faults.Load())
	t.changes.Add(other.changes.Load())
}

func (t *totals) String() string {
	return fmt.Sprintf("%d calls, of which %d failed; %d requests, of which %d met a fault; %d changes",
		t.calls.Load(), t.failed.Load(), t.requests.Load(), t.faults.Load(), t.changes.Load())
}

// results outlive their world. They refer to none of its parts, so that those can be freed.
type results struct {
	totals
	description string

	// closed is set once everything in the world should have stopped.
	closed atomic.Bool

	// These count starts minus ends.
	openCalls, openAttempts, openFinishes, openSpans atomic.Int64

	mu         sync.Mutex
	violations map[string]string // the first of each rule
	created    []weak.Pointer[failover.Group]
}

func newResults() *results { return &results{violations: map[string]string{}} }

// violate records that a rule of the package comment is broken.
func (r *results) violate(rule, format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.violations[rule] == "" {
		r.violations[rule] = fmt.Sprintf(format, args...)
	}
}

// report fails the test for each broken rule, and adds to the totals of all worlds.
func (r *results) report(t *testing.T, all *totals) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, rule := range slices.Sorted(maps.Keys(r.violations)) {
		t.Errorf("%s: %s", rule, r.violations[rule])
	}
	t.Log(r.description)
	all.add(&r.totals)
}
