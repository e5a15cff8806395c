package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	cluster     = "soak"
	rejoinEvery = 5 * time.Second
	spareSlots  = 2 // members in addition to the permanent ones
)

// fleet holds the servers, the members and the observations.
type fleet struct {
	settings
	log      io.Writer
	network  *nettest.Faulty
	operator ed25519.PrivateKey
	zones    []*zone
	audits   map[string]*budgetAudit // by service
	gate     gate
	began    time.Time
	unused   float64 // bytes on the heap that are not the fleet's

	calls, good, refused, refusals, diversions, budgetStops atomic.Uint64

	rolling        sync.Mutex // held during a rollout
	starting       sync.Mutex // held while a member starts or the keys change
	mu             sync.Mutex
	slots          []*slot
	keys           [][]byte
	closed         []closedMember
	violations     []violation
	violationCount int
	activeFaults   string // description of the active faults
}

// slot is a place for a member. A member that restarts in a slot has the same address, but a new
// identity.
type slot struct {
	zone   string
	addr   string // "" until the first member starts
	member *member
}

// violation records a broken guarantee.
type violation struct {
	At    float64 `json:"at_s"`
	What  string  `json:"what"`
	Under string  `json:"under"` // the faults at that time
}

const maxViolations = 20 // number of violations that are kept

func (f *fleet) violate(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.violationCount++; f.violationCount > maxViolations {
		return
	}
	v := violation{time.Since(f.began).Seconds(), fmt.Sprintf(format, args...), f.activeFaults}
	f.violations = append(f.violations, v)
	fmt.Fprintf(f.log, "%7.1f s  VIOLATION, seed %d: %s (%s)\n", v.At, f.seed, v.What, v.Under)
}

func (f *fleet) note(format string, args ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fmt.Fprintf(f.log, "%7.1f s  %s\n", time.Since(f.began).Seconds(), fmt.Sprintf(format, args...))
}

// newFleet starts the zones and the members.
func newFleet(ctx context.Context, s settings, log io.Writer) (_ *fleet, err error) {
	f := &fleet{settings: s, log: log, network: nettest.NewFaulty(s.seed), began: time.Now(), audits: map[string]*budgetAudit{}, activeFaults: "starting"}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.close())
		}
	}()
	if _, f.operator, err = ed25519.GenerateKey(rand.Reader); err != nil {
		return nil, err
	}
	f.keys = [][]byte{newKey()}
	for _, service := range services {
		f.audits[service] = newBudgetAudit(f.began, func(by float64) { f.violate("G1: %.1f retries to %s more than the budget allows", by, service) })
	}
	for i, name := range []string{"a", "b"} {
		z, err := newZone(name, s.seed+uint64(10*i))
		if err != nil {
			return nil, err
		}
		f.zones = append(f.zones, z)
	}
	for i := range s.members {
		if err := f.start(ctx, f.add(f.zones[i%2].name)); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// maxMembers returns the maximum number of concurrent members.
func (f *fleet) maxMembers() int { return f.settings.members + spareSlots }

// capacity returns the declared capacity of a zone for one service: 1.5 times the load of its own
// members. Only a part of the other zone's failed calls can therefore spill over, and the rest is
// retried.
func (f *fleet) capacity() float64 { return 1.5 * f.rate * float64(f.settings.members) / 2 }

// start starts a member in a slot, unless the slot is occupied.
func (f *fleet) start(ctx context.Context, s *slot) error {
	f.starting.Lock()
	defer f.starting.Unlock()
	f.mu.Lock()
	bind, here := s.addr, s.member != nil
	f.mu.Unlock()
	if here {
		return nil
	}
	if bind == "" {
		bind = "127.0.0.1:0"
	}
	m, err := f.newMember(context.WithoutCancel(ctx), bind, s.zone)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	s.member, s.addr = m, m.cluster.Addr()
	return nil
}

// add adds a slot.
func (f *fleet) add(zone string) *slot {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := &slot{zone: zone}
	f.slots = append(f.slots, s)
	return s
}

// all returns the slots, the permanent ones first.
func (f *fleet) all() []*slot {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.slots)
}

// stop removes the member from a slot and ends it by calling how.
func (f *fleet) stop(s *slot, how func(*member) error) {
	f.mu.Lock()
	m := s.member
	s.member = nil
	f.mu.Unlock()
	if m == nil {
		return
	}
	if err := how(m); err != nil {
		f.violate("closing a member: %v", err)
	}
}

// running returns the running members.
func (f *fleet) running() (l []*member) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.slots {
		if s.member != nil {
			l = append(l, s.member)
		}
	}
	return l
}

// seeds returns the addresses of the first three slots, as a DNS name would list them.
func (f *fleet) seeds() (l []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.slots {
		if s.addr != "" && len(l) < 3 {
			l = append(l, s.addr)
		}
	}
	return l
}

func newKey() []byte {
	b := make([]byte, 32)
	_, _ = rand.Read(b)
	return b
}

func (f *fleet) currentKeys() [][]byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.keys
}

// setKeys sets the keys of members that start from now on. It waits for any start in progress.
func (f *fleet) setKeys(keys ...[]byte) {
	f.starting.Lock()
	defer f.starting.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.keys = keys
}

// close closes all members and servers.
func (f *fleet) close() error {
	err := testbed.CloseAll(f.running(), (*member).leave)
	for _, z := range f.zones {
		z.close()
	}
	return err
}

// record counts the outcome of a call.
func (f *fleet) record(err error) {
	f.calls.Add(1)
	var open *breaker.OpenError
	switch {
	case err == nil:
		f.good.Add(1)
	case errors.As(err, &open):
		f.refused.Add(1)
		f.refusal(open)
	case errors.Is(err, retry.ErrRetriesOff):
		f.refused.Add(1)
		f.violate("an error says that retries are off, but not who decided that: %v", err)
	case errors.Is(err, retry.ErrBudgetExhausted):
		f.budgetStops.Add(1)
	}
}

// refusal checks that a refusal is explained.
func (f *fleet) refusal(e *breaker.OpenError) {
	f.refusals.Add(1)
	if e.Spillover > 0 { // the configured Capacity is its explanation
		return
	}
	if err := explained(e.Source, e.Age, &e.Evidence, e.Override); err != nil {
		f.violate("a refusal is not explained, %v: %v", err, e)
	}
}

// diversion checks that a diversion is explained.
func (f *fleet) diversion(e *failover.DivertedError) {
	f.diversions.Add(1)
	if err := explained(e.Source, e.Age, &e.Evidence, e.Override); err != nil {
		f.violate("a diversion is not explained, %v: %v", err, e)
	}
}
