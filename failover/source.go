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
	entry       Endpoint // of the configuration; empty for Config.Discover
	displayName string   // what is looked up, for people
	name        string   // of the entry, for metrics
	resolve     func(ctx context.Context, again bool) ([]Endpoint, error)
	timeout     time.Duration // how long that may take
	stop        context.CancelFunc
	unreachable chan string // the names of pods that calls have not reached
	began       time.Duration

	reporter *lookupReporter

	// needsSRV says that the name alone does not lead to its servers, since SRV records have their ports.
	needsSRV    bool
	reached     atomic.Bool // a server that was found
	otherFamily bool        // the last answer has addresses of the other IP family; for follow
	discardOld  bool        // nothing from before the last answer counts; for follow

	state atomic.Pointer[lookupState] // of the lookups so far; nil at first

	// Group.mu guards the fields below.
	placeholders []*pod        // in use until the first answer
	firstLookup  chan struct{} // closed when calls need not wait for an answer any more; then nil
	nextLookup   chan struct{} // closed at the next answer; nil if nobody waits for it
	lastLookup   time.Duration // when the last lookup ended
	ended        bool          // there are no more lookups
	pods         discovery.Pods
	known        map[string]*pod // those in use after the first answer
	drained      map[string]bool // those of them that Group.Drain has drained, also while this process does not use them
}

// lookupState is what has come of the lookups of a source.
type lookupState struct {
	found       int           // endpoints in the last answer; 0 if there was none
	succeededAt time.Duration // when that came
	unusable    string        // entries of that answer, and what is wrong with them
	problem     string        // why the last lookup failed; empty if it succeeded
	since       time.Duration // when the first of the failed lookups began
}

// fail records the failure of a lookup that started at began.
func (st *lookupState) fail(began time.Duration, err error) {
	if st.problem == "" {
		st.since = began
	}
	st.problem = errorSummary(err)
}

// pod is an endpoint that was looked up, or one that is in use until the first answer.
type pod struct {
	Endpoint
	source  *source
	flagged atomic.Bool // unreached was called since the last lookup
}

// recordAttempt notes how an attempt at the pod has ended.
func (p *pod) recordAttempt(err error) {
	switch {
	case err == nil && !p.source.reached.Load():
		p.source.reached.Store(true)
	case err != nil && attempts.Unreached(err):
		p.markUnreachable()
	}
}

// markUnreachable notes that a call has not reached the pod, or got no answer in time, and so hastens the
// next lookup.
func (p *pod) markUnreachable() {
	if !p.flagged.Load() && !p.flagged.Swap(true) {
		p.source.requestLookup(p.Name)
	}
}

// requestLookup hastens the next lookup. lost is the name of a pod that a call has not reached, if any.
func (s *source) requestLookup(lost string) {
	select {
	case s.unreachable <- lost:
	default: // many pods are lost, and they have hastened it
	}
}

// isDNS reports whether the source is a name in DNS.
func (s *source) isDNS() bool { return s.entry.URL != "" }

// loadState returns the state, without being nil.
func (s *source) loadState() lookupState {
	if st := s.state.Load(); st != nil {
		return *st
	}
	return lookupState{}
}

// failing returns the error of the latest lookups, or nil if the last one succeeded.
func (s *source) failing(service string, now time.Duration) *LookupError {
	st := s.loadState()
	if st.problem == "" {
		return nil
	}
	return &LookupError{Service: service, Source: s.displayName, For: now - st.since, Problem: st.problem, Found: st.found}
}

const (
	discoverSourceName = "Config.Discover"

	// discoverTimeout is how long a lookup by Config.Discover may take.
	discoverTimeout = 10 * time.Second
	// dnsTimeout is how long one in DNS may take. It leaves time for the next name server, which a resolver asks after 5 s,
	// for each search domain, and then for the targets of SRV records.
	dnsTimeout = time.Minute
	// maxFirstLookupWait is how long calls wait for the first answer while lookups fail that may soon succeed.
	maxFirstLookupWait = 10 * time.Second
	// overdueAfter is how long a lookup may run past its timeout before it is reported as failed.
	overdueAfter = time.Second
)

// newDNSSource returns the source for the DNS name that the entry e stands for.
func newDNSSource(e Endpoint, n *dnslookup.Name, dns *net.Resolver) *source {
	if dns == nil {
		dns = net.DefaultResolver
	}
	s := &source{entry: e, displayName: redact(e.URL), name: e.unresolvedEndpoint(n).Name, timeout: dnsTimeout, needsSRV: n.Blind, firstLookup: make(chan struct{})}
	s.resolve = func(ctx context.Context, again bool) ([]Endpoint, error) {
		if again && !s.reached.Load() {
			n.Unreached()
		}
		servers, err := n.Find(ctx, dns, again)
		s.otherFamily, s.discardOld = n.Other, n.Anew
		list := make([]Endpoint, len(servers))
		for i, server := range servers {
			list[i] = e.withServer(server)
			list[i].Capacity /= float64(len(servers))
		}
		return list, err
	}
	s.placeholders = s.newPods([]Endpoint{e.unresolvedEndpoint(n)})
	return s
}

func newResolverSource(r Resolver) *source {
	ask := func(ctx context.Context, _ bool) ([]Endpoint, error) { return r.Resolve(ctx) }
	s := &source{displayName: discoverSourceName, name: discoverSourceName, resolve: ask, timeout: discoverTimeout, firstLookup: make(chan struct{})}
	_, s.pods.Authoritative = r.(authoritative)
	return s
}

// unresolvedEndpoint returns the endpoint for the name that e stands for.
func (e Endpoint) unresolvedEndpoint(n *dnslookup.Name) Endpoint {
	at := e.withServer(n.Itself)
	if e.Name != "" {
		at.Name = e.Name
	}
	return at
}

// withServer returns the endpoint for one of the servers that e stands for.
func (e Endpoint) withServer(s dnslookup.Server) Endpoint {
	e.Name, e.URL, e.Priority = s.Name, s.URL, e.Priority+s.Priority
	if e.Host == "" {
		e.Host = s.Host
	}
	if s.Weight != 1 {
		e.Weight = e.weight() * s.Weight
	}
	return e
}

func (s *source) newPods(list []Endpoint) []*pod {
	pods := make([]*pod, len(list))
	for i, e := range list {
		e.Name = e.name()
		pods[i] = &pod{Endpoint: e, source: s}
	}
	return pods
}

// start starts the lookups of a group's source.
func (s *source) start(g *Group) {
	ctx, stop := context.WithCancel(context.Background())
	s.stop, s.unreachable, s.began = stop, make(chan string, MaxEndpoints), clock.Now()
	s.reporter = g.newLookupReporter(s)
	go g.runLookups(ctx, s)
}

// close ends the lookups, and the wait for them. Nil is no source. The caller holds Group.mu.
func (s *source) close() {
	if s != nil {
		s.stop()
		s.reporter.remove()
		closeIfSet(s.takeFirstLookup())
		closeIfSet(s.nextLookup)
		s.nextLookup, s.ended = nil, true
	}
}

// takeFirstLookup ends the wait for the first answer. Calls go on once what it returns is released, after the routes have changed.
func (s *source) takeFirstLookup() (waiting chan struct{}) {
	waiting, s.firstLookup = s.firstLookup, nil
	return waiting
}

func closeIfSet(waiting chan struct{}) {
	if waiting != nil {
		close(waiting)
	}
}

// maxResultAge is how old the last answer may be for calls that can reach no endpoint. Without a group they would look the name
// up each time. A registry has more to do for its answer.
func (s *source) maxResultAge() time.Duration {
	if s.isDNS() {
		return discovery.Soon / 10
	}
	return discovery.Soon
}

// freshLookup has the source looked up, and returns what is closed after that. It returns nil if the last answer is recent, unless
// that is of a name and again says that the call has found nobody since.
func (g *Group) freshLookup(s *source, again bool) chan struct{} {
	defer g.lockSources().Unlock()
	old := clock.Now()-s.lastLookup >= s.maxResultAge()
	if s.nextLookup == nil && !s.ended && (old || again && s.isDNS()) {
		s.nextLookup = make(chan struct{})
		s.requestLookup("")
	}
	return s.nextLookup
}

// shouldStopWaiting reports whether calls should wait no longer for the first answer, after a lookup has failed with err.
func (s *source) shouldStopWaiting(now time.Duration, err error) bool {
	var e *net.DNSError
	unknown := err == errNoEndpoints || errors.As(err, &e) && e.IsNotFound
	return len(s.known) > 0 || unknown && !s.needsSRV || now-s.began >= maxFirstLookupWait
}

// runLookups looks up a source until ctx ends.
func (g *Group) runLookups(ctx context.Context, s *source) {
	for again := false; ; {
		began := clock.Now()
		list, err := s.lookUp(ctx, began, again)
		if ctx.Err() != nil {
			return
		}
		again = false
		wait := g.handleLookup(s, began, list, err)
		s.reporter.report(s)
		for wait > 0 {
			select {
			case <-ctx.Done():
				return
			case name := <-s.unreachable:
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
	overdue := time.AfterFunc(s.timeout+overdueAfter, func() {
		defer close(reported)
		if ctx.Err() == nil {
			st := s.loadState()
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
	asking, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return s.resolve(asking, again)
}

var (
	errNoEndpoints = errors.New("the answer has no endpoints")
	errOverdue     = errors.New("the lookup has not returned, although its context has expired")
)

// handleLookup takes the answer of a lookup that began at a time, and returns what advance returns.
func (g *Group) handleLookup(s *source, began time.Duration, list []Endpoint, err error) time.Duration {
	now := clock.Now()
	st := s.loadState()
	var waiting chan struct{}
	g.mu.Lock()
	defer closeIfSet(s.nextLookup)
	s.nextLookup, s.lastLookup = nil, now
	var unusable error
	if err == nil {
		list, unusable = s.usable(list)
	}
	if err == nil && len(list) == 0 {
		err = errNoEndpoints
		if unusable != nil {
			err = fmt.Errorf("the lookup found no endpoints that are valid: %w", unusable)
		} else if s.pods.Authoritative {
			// All endpoints were removed. A group needs at least one, so Config.Endpoints apply again.
			s.pods.Clear()
			s.known, st.found, st.unusable = nil, 0, ""
			maps.DeleteFunc(s.drained, func(name string, _ bool) bool {
				return !slices.ContainsFunc(s.placeholders, func(p *pod) bool { return p.Name == name })
			})
		}
	}
	if err != nil {
		st.fail(began, err)
		s.pods.Failed(began, rand.Float64())
		if s.shouldStopWaiting(now, err) {
			waiting = s.takeFirstLookup()
		}
	} else {
		if st.found == 0 {
			s.reached.Store(false) // that was the name itself
		}
		if waiting = s.takeFirstLookup(); s.otherFamily && !s.reached.Load() {
			s.firstLookup = make(chan struct{}) // for calls that this family does not lead anywhere
		}
		st = lookupState{found: len(list), succeededAt: now, unusable: errorSummary(unusable)}
		if s.discardOld {
			s.pods = discovery.Pods{}
		}
		s.updatePods(now, s.newPods(list))
	}
	s.state.Store(&st)
	for _, p := range s.known {
		p.flagged.Store(false)
	}
	for _, p := range s.placeholders {
		p.flagged.Store(false)
	}
	g.mu.Unlock()
	defer closeIfSet(waiting)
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
			faults = append(faults, duplicateNameError(i, from[j], name))
			if was := s.known[name]; was != nil && was.Endpoint == e {
				good[j] = e // the order of an answer means nothing
			}
		}
	}
	return good, errors.Join(faults...)
}

// updatePods takes the pods of an answer.
func (s *source) updatePods(now time.Duration, answer []*pod) {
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
	turns := s.firstLookup != nil && s.known[lost] != nil && !s.reached.Load() // to the other IP family
	changed := g.refresh(now)
	due := s.pods.LookUp()
	if s.nextLookup != nil {
		due = min(due, s.lastLookup+s.maxResultAge())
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

// errorSummary returns the text of err on one line, in at most 256 bytes. It is empty for nil.
func errorSummary(err error) string {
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
