package main

import (
	"context"
	"math"
	"sync"
	"time"
)

// The parameters of the retry budget, which are the library's defaults.
const (
	ratio      = .1 // retries that a first attempt earns
	baseRate   = 10 // retries per second, per service, for the whole cluster
	bucketSize = 3  // of a member's bucket: two tokens, and one of debt
	slack      = 2  // retries of tolerance, because the audit counts slightly later than the budget
)

// budgetAudit counts the attempts that are sent to a service, and checks guarantee G1. In any
// period:
//
//	retries <= ratio * first attempts + baseRate * time + members * (cap + 1)
//
// Retries that were waiting at the start of the period were paid for earlier. Let
//
//	x = retries - ratio * first attempts - baseRate * time - bucketSize * members ever started
//
// Then x must never exceed the lowest earlier value of x + bucketSize * running members + waiting.
type budgetAudit struct {
	mu                       sync.Mutex
	began                    time.Time
	first, retries, diverted uint64
	started, working         int
	waiting                  int
	low                      float64
	nearest                  float64 // smallest distance to the bound so far
	over                     func(by float64)
}

func newBudgetAudit(began time.Time, over func(by float64)) *budgetAudit {
	return &budgetAudit{began: began, low: math.Inf(1), nearest: math.Inf(1), over: over}
}

func (b *budgetAudit) x() float64 {
	return float64(b.retries) - ratio*float64(b.first) - baseRate*time.Since(b.began).Seconds() - bucketSize*float64(b.started)
}

// check compares x with its bound. The caller must hold b.mu.
func (b *budgetAudit) check() {
	headroom := b.low + slack - b.x()
	if b.nearest = min(b.nearest, headroom); headroom < 0 {
		b.over(-headroom)
	}
}

func (b *budgetAudit) lower() {
	b.low = min(b.low, b.x()+bucketSize*float64(b.working)+float64(b.waiting))
}

func (b *budgetAudit) joins() { b.change(func() { b.started++; b.working++ }) }
func (b *budgetAudit) ends()  { b.change(func() { b.working-- }) }

// change applies f. A period may begin just before or just after the change.
func (b *budgetAudit) change(f func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lower()
	f()
	b.lower()
}

// counts holds the totals of an audit.
type counts struct {
	First    uint64  `json:"first_tries"`
	Retries  uint64  `json:"retries"`
	Diverted uint64  `json:"diverted"`
	Headroom float64 `json:"least_room"` // smallest number of further retries that G1 allowed
}

func (b *budgetAudit) counts() counts {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := counts{First: b.first, Retries: b.retries, Diverted: b.diverted}
	if b.retries > 0 {
		c.Headroom = math.Round(b.nearest*10) / 10
	}
	return c
}

// entry is the audit state of one call.
type entry struct {
	audit             *budgetAudit
	sent              int
	waiting, diverted bool
}

type entryKey struct{}

func (b *budgetAudit) begin(ctx context.Context) (context.Context, *entry) {
	e := &entry{audit: b}
	return context.WithValue(ctx, entryKey{}, e), e
}

func entryOf(ctx context.Context) *entry {
	e, _ := ctx.Value(entryKey{}).(*entry)
	return e
}

// attempt counts an attempt that is about to be sent.
func (e *entry) attempt() {
	e.audit.change(func() {
		e.noWait()
		switch e.sent++; {
		case e.diverted:
			e.audit.diverted++
		case e.sent == 1:
			e.audit.first++
		default:
			e.audit.retries++
			e.audit.check()
		}
	})
}

// diverts records that the following attempts are spillover and not retries.
func (e *entry) diverts() { e.audit.change(func() { e.diverted = true }) }

// wait records that a retry has been paid for and may follow.
func (e *entry) wait() {
	e.audit.change(func() { e.waiting = true; e.audit.waiting++ })
}

func (e *entry) end() { e.audit.change(e.noWait) }

func (e *entry) noWait() {
	if e.waiting {
		e.waiting = false
		e.audit.waiting--
	}
}
