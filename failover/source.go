package failover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/failover/internal/discovery"
	"github.com/murmuration-go/murmuration/failover/internal/dnslookup"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// source looks up endpoints: those behind a DNS name, or those of Config.Discover. It has a
// goroutine, which runs Group.follow. Package discovery decides what comes of the answers.
type source struct {
	entry Endpoint // of the configuration; empty for Config.Discover
	shown string   // what is looked up, for people
	name  string   // of the entry, for metrics
	ask   func(ctx context.Context, again bool) ([]Endpoint, error)
	limit time.Duration // how long that may take
	stop  context.CancelFunc
	lost  chan string // the names of pods that calls have not reached
	began time.Duration

	reporter *lookupReporter

	// blind says that the name alone does not lead to its servers, since SRV records have their ports.
	blind   bool
	reached atomic.Bool // a server that was found
	other   bool        // the last answer has addresses of the other IP family; for follow
	anew    bool        // nothing from before the last answer counts; for follow

	state atomic.Pointer[state] // of the lookups so far; nil at first

	// Group.mu guards the fields below.
	itself  []*pod        // in use until the first answer
	first   chan struct{} // closed when calls need not wait for an answer any more; then nil
	next    chan struct{} // closed at the next answer; nil if nobody waits for it
	heardAt time.Duration // when the last lookup ended
	ended   bool          // there are no more lookups
	pods    discovery.Pods
	known   map[string]*pod // those in use after the first answer
	drained map[string]bool // those of them that Group.Drain has drained, also while this process does not use them
}

// state is what has come of the lookups of a source.
type state struct {
	found    int           // endpoints in the last answer; 0 if there was none
	answered time.Duration // when that came
	unusable string        // entries of that answer, and what is wrong with them
	problem  string        // why the last lookup failed; empty if it succeeded
	since    time.Duration // when the first of the failed lookups began
}

// fail records the failure of a lookup that started at began.
func (st *state) fail(began time.Duration, err error) {
	if st.problem == "" {
		st.since = began
	}
	st.problem = bounded(err)
}

// pod is an endpoint that was looked up, or one that is in use until the first answer.
type pod struct {
	Endpoint
	source *source
	lost   atomic.Bool // unreached was called since the last lookup
}

// ended notes how an attempt at the pod has ended.
func (p *pod) ended(err error) {
	switch {
	case err == nil && !p.source.reached.Load():
		p.source.reached.Store(true)
	case err != nil && attempts.Unreached(err):
		p.unreached()
	}
}

// unreached notes that a call has not reached the pod, or got no answer in time, and so hastens the
// next lookup.
func (p *pod) unreached() {
	if !p.lost.Load() && !p.lost.Swap(true) {
		p.source.hasten(p.Name)
	}
}

// hasten hastens the next lookup. lost is the name of a pod that a call has not reached, if any.
func (s *source) hasten(lost string) {
	select {
	case s.lost <- lost:
	default: // many pods are lost, and they have hastened it
	}
}

// named reports whether the source is a name in DNS.
func (s *source) named() bool { return s.entry.URL != "" }

// now returns the state, without being nil.
func (s *source) now() state {
	if st := s.state.Load(); st != nil {
		return *st
	}
	return state{}
}

// failing returns the error of the latest lookups, or nil if the last one succeeded.
func (s *source) failing(service string, now time.Duration) *LookupError {
	st := s.now()
	if st.problem == "" {
		return nil
	}
	return &LookupError{Service: service, Source: s.shown, For: now - st.since, Problem: st.problem, Found: st.found}
}

const (
	byDiscover = "Config.Discover"

	// discoverTimeout is how long a lookup by Config.Discover may take.
	discoverTimeout = 10 * time.Second
	// dnsTimeout is how long one in DNS may take. It leaves time for the next name server, which a resolver asks after 5 s,
	// for each search domain, and then for the targets of SRV records.
	dnsTimeout = time.Minute
	// patience is how long calls wait for the first answer while lookups fail that may soon succeed.
	patience = 10 * time.Second
	// overdueAfter is how long a lookup may run past its timeout before it is reported as failed.
	overdueAfter = time.Second
)

// byName returns the source for the DNS name that the entry e stands for.
func byName(e Endpoint, n *dnslookup.Name, dns *net.Resolver) *source {
	if dns == nil {
		dns = net.DefaultResolver
	}
	s := &source{entry: e, shown: redact(e.URL), name: e.itself(n).Name, limit: dnsTimeout, blind: n.Blind, first: make(chan struct{})}
	s.ask = func(ctx context.Context, again bool) ([]Endpoint, error) {
		if again && !s.reached.Load() {
			n.Unreached()
		}
		servers, err := n.Find(ctx, dns, again)
		s.other, s.anew = n.Other, n.Anew
		list := make([]Endpoint, len(servers))
		for i, server := range servers {
			list[i] = e.at(server)
			list[i].Capacity /= float64(len(servers))
		}
		return list, err
	}
	s.itself = s.wrap([]Endpoint{e.itself(n)})
	return s
}

func byResolver(r Resolver) *source {
	ask := func(ctx context.Context, _ bool) ([]Endpoint, error) { return r.Resolve(ctx) }
	s := &source{shown: byDiscover, name: byDiscover, ask: ask, limit: discoverTimeout, first: make(chan struct{})}
	_, s.pods.Authoritative = r.(authoritative)
	return s
}

// itself returns the endpoint for the name that e stands for.
func (e Endpoint) itself(n *dnslookup.Name) Endpoint {
	at := e.at(n.Itself)
	if e.Name != "" {
		at.Name = e.Name
	}
	return at
}

// at returns the endpoint for one of the servers that e stands for.
func (e Endpoint) at(s dnslookup.Server) Endpoint {
	e.Name, e.URL, e.Priority = s.Name, s.URL, e.Priority+s.Priority
	if e.Host == "" {
		e.Host = s.Host
	}
	if s.Weight != 1 {
		e.Weight = e.weight() * s.Weight
	}
	return e
}

func (s *source) wrap(list []Endpoint) []*pod {
	pods := make([]*pod, len(list))
	for i, e := range list {
		e.Name = e.name()
		pods[i] = &pod{Endpoint: e, source: s}
	}
	return pods
}

// begin starts the lookups of a group's source.
func (s *source) begin(g *Group) {
	ctx, stop := context.WithCancel(context.Background())
	s.stop, s.lost, s.began = stop, make(chan string, MaxEndpoints), clock.Now()
	s.reporter = g.newLookupReporter(s)
	go g.follow(ctx, s)
}

// end ends the lookups, and the wait for them. Nil is no source. The caller holds Group.mu.
func (s *source) end() {
	if s != nil {
		s.stop()
		s.reporter.remove()
		release(s.settle())
		release(s.next)
		s.next, s.ended = nil, true
	}
}

// settle ends the wait for the first answer. Calls go on once what it returns is released, after the routes have changed.
func (s *source) settle() (waiting chan struct{}) {
	waiting, s.first = s.first, nil
	return waiting
}

func release(waiting chan struct{}) {
	if waiting != nil {
		close(waiting)
	}
}

// recent is how old the last answer may be for calls that can reach no endpoint. Without a group they would look the name
// up each time. A registry has more to do for its answer.
func (s *source) recent() time.Duration {
	if s.named() {
		return discovery.Soon / 10
	}
	return discovery.Soon
}

// news has the source looked up, and returns what is closed after that. It returns nil if the last answer is recent, unless
// that is of a name and again says that the call has found nobody since.
func (g *Group) news(s *source, again bool) chan struct{} {
	defer g.hold().Unlock()
	old := clock.Now()-s.heardAt >= s.recent()
	if s.next == nil && !s.ended && (old || again && s.named()) {
		s.next = make(chan struct{})
		s.hasten("")
	}
	return s.next
}

// hopeless reports whether calls should wait no longer for the first answer, after a lookup has failed with err.
func (s *source) hopeless(now time.Duration, err error) bool {
	var e *net.DNSError
	unknown := err == errNothing || errors.As(err, &e) && e.IsNotFound
	return len(s.known) > 0 || unknown && !s.blind || now-s.began >= patience
}

// follow looks up a source until ctx ends.
func (g *Group) follow(ctx context.Context, s *source) {
	for again := false; ; {
		began := clock.Now()
		list, err := s.lookUp(ctx, began, again)
		if ctx.Err() != nil {
			return
		}
		again = false
		wait := g.heard(s, began, list, err)
		s.reporter.report(s)
		for wait > 0 {
			select {
			case <-ctx.Done():
				return
			case name := <-s.lost:
				again = true
				wait = g.advance(s, name)
			case <-time.After(wait):
				wait = g.advance(s, "")
			}
		}
	}
}

// lookUp makes one lookup. A resolver that ignores its context, such as one that reads from a hung
// file system, may never return, so a timer reports the failure in that case.
func (s *source) lookUp(ctx context.Context, began time.Duration, again bool) ([]Endpoint, error) {
	reported := make(chan struct{})
	overdue := time.AfterFunc(s.limit+overdueAfter, func() {
		defer close(reported)
		if ctx.Err() == nil {
			st := s.now()
			st.fail(began, errOverdue)
			s.state.Store(&st)
			s.reporter.report(s)
		}
	})
	defer func() {
		if !overdue.Stop() {
			<-reported // only one goroutine at a time may write the state and use the reporter
		}
	}()
	asking, cancel := context.WithTimeout(ctx, s.limit)
	defer cancel()
	return s.ask(asking, again)
}

var (
	errNothing = errors.New("the answer has no endpoints")
	errOverdue = errors.New("the lookup has not returned, although its context has expired")
)

// heard takes the answer of a lookup that began at a time, and returns what advance returns.
func (g *Group) heard(s *source, began time.Duration, list []Endpoint, err error) time.Duration {
	now := clock.Now()
	st := s.now()
	var waiting chan struct{}
	g.mu.Lock()
	defer release(s.next)
	s.next, s.heardAt = nil, now
	var unusable error
	if err == nil {
		list, unusable = s.usable(list)
	}
	if err == nil && len(list) == 0 {
		err = errNothing
		if unusable != nil {
			err = fmt.Errorf("the lookup found no endpoints that are valid: %w", unusable)
		} else if s.pods.Authoritative {
			// All endpoints were removed. A group needs at least one, so Config.Endpoints apply again.
			s.pods.Clear()
			s.known, st.found, st.unusable = nil, 0, ""
			maps.DeleteFunc(s.drained, func(name string, _ bool) bool {
				return !slices.ContainsFunc(s.itself, func(p *pod) bool { return p.Name == name })
			})
		}
	}
	if err != nil {
		st.fail(began, err)
		s.pods.Failed(began, rand.Float64())
		if s.hopeless(now, err) {
			waiting = s.settle()
		}
	} else {
		if st.found == 0 {
			s.reached.Store(false) // that was the name itself
		}
		if waiting = s.settle(); s.other && !s.reached.Load() {
			s.first = make(chan struct{}) // for calls that this family does not lead anywhere
		}
		st = state{found: len(list), answered: now, unusable: bounded(unusable)}
		if s.anew {
			s.pods = discovery.Pods{}
		}
		s.take(now, s.wrap(list))
	}
	s.state.Store(&st)
	for _, p := range s.known {
		p.lost.Store(false)
	}
	for _, p := range s.itself {
		p.lost.Store(false)
	}
	g.mu.Unlock()
	defer release(waiting)
	return g.advance(s, "")
}

// usable returns the endpoints of an answer that can be used, each once, and what is wrong with the others. A registry
// may list an endpoint twice while it moves it, or have a broken entry for ever, which says nothing of the rest.
func (s *source) usable(list []Endpoint) (good []Endpoint, wrong error) {
	var faults []error
	at := make(map[string]int, len(list)) // in good
	from := make([]int, 0, len(list))     // in list
	for i, e := range list {
		name, err := e.check(i, false)
		e.Name = name
		j, dup := at[name]
		switch {
		case err != nil:
			faults = append(faults, err)
		case !dup:
			at[name] = len(good)
			good, from = append(good, e), append(from, i)
		case e != good[j]:
			faults = append(faults, twice(i, from[j], name))
			if was := s.known[name]; was != nil && was.Endpoint == e {
				good[j] = e // the order of an answer means nothing
			}
		}
	}
	return good, errors.Join(faults...)
}

// take takes the pods of an answer.
func (s *source) take(now time.Duration, answer []*pod) {
	names := make([]string, len(answer))
	next := make(map[string]*pod, len(answer))
	for i, p := range answer {
		if was := s.known[p.Name]; was != nil && was.Endpoint == p.Endpoint {
			p = was
		}
		names[i], next[p.Name] = p.Name, p
	}
	s.pods.Answer(now, rand.Float64(), names)
	for _, p := range s.pods.InUse(now) {
		if next[p.Name] == nil { // missing in the answer, and in use all the same
			next[p.Name] = s.known[p.Name]
		}
	}
	s.known = next
	maps.DeleteFunc(s.drained, func(name string, _ bool) bool { return next[name] == nil })
}

// advance puts in use what has been found so far. lost is the name of a pod that a call has not
// reached, if any. advance returns how long to wait until it must be called again for s, or 0 if
// the next lookup is due.
func (g *Group) advance(s *source, lost string) time.Duration {
	g.mu.Lock()
	now := clock.Now()
	if lost != "" {
		s.pods.Unreached(lost)
	}
	turns := s.first != nil && s.known[lost] != nil && !s.reached.Load() // to the other IP family
	changed := g.refresh(now)
	due := s.pods.LookUp()
	if s.next != nil {
		due = min(due, s.heardAt+s.recent())
	}
	next := due
	if at := s.pods.Changes(now); at != 0 {
		next = min(next, at)
	}
	g.mu.Unlock()
	if changed {
		g.tell()
	}
	if due <= now || turns {
		return 0
	}
	return max(next-now, time.Millisecond)
}

// bounded returns the text of err on one line, in at most 256 bytes. It is empty for nil.
func bounded(err error) string {
	if err == nil {
		return ""
	}
	const most = 256
	s := strings.Join(strings.Fields(strings.ToValidUTF8(err.Error(), "?")), " ")
	if len(s) > most {
		s = strings.ToValidUTF8(s[:most-3], "") + "..."
	}
	return s
}
