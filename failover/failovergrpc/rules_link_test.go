package failovergrpc

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
)

func renewed(l *lab) { l.link().renewTentatively() }
func parked(l *lab)  { l.link().parked.Store(true) }
func closed(l *lab)  { l.Close() }

// replacedBy reports whether the steps replace the link.
func replacedBy(l *lab, steps ...labStep) bool {
	was := l.link()
	return with(l, steps...).link() != was
}

func TestWhichResultsReplaceALink(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		result := func(seq uint64, err error, changes ...attemptChange) labStep {
			return func(l *lab) {
				a := attemptIn(l.group, func(a *attempt) { a.seq, a.began = seq, clock.Now() })
				l.link().recordResult(with(a, changes...), err)
			}
		}
		replaces := func(steps ...labStep) bool { return replacedBy(labOf(t), steps...) }
		unresponsive := func(steps ...labStep) bool {
			l := labOf(t)
			was := l.link()
			with(l, steps...)
			return was.unresponsive.Load()
		}
		times := func(n int, step labStep) labStep {
			return func(l *lab) { with(l, slices.Repeat([]labStep{step}, n)...) }
		}
		late, sent := failure(codes.DeadlineExceeded), seen(seenSent)
		ok, failed, old := result(1, nil), result(1, failure(codes.Internal), seen(seenStatus)), later(minLinkAge)
		waited := func(d time.Duration) attemptChange { return func(a *attempt) { a.began = clock.Now() - d } }
		longPoll := func(a *attempt) { a.call.ctx = breaker.WithLongPoll(a.call.ctx) }
		expires, slow := callEnds(expiredBy(nil)), result(1, nil, waited(time.Minute))
		timeout, deadline := result(2, late, sent, timedOut), result(2, late, sent, expires, waited(100*ms))
		poll := result(2, late, sent, expires, waited(sec), longPoll)
		return []rule{
			{"five failures in a row", list(replaces(old, times(4, failed)), replaces(old, times(5, failed))), list(false, true)},
			{"not on a young link", replaces(times(5, failed)), false},
			{"not with a success between them", replaces(old, times(4, failed), ok, failed), false},
			{"other statuses are no failures", replaces(old, times(5, result(1, failure(codes.NotFound), seen(seenStatus)))), false},
			{"nor are errors of the client", replaces(old, times(5, result(1, failure(codes.Unavailable)))), false},
			{"a timeout after a response", list(replaces(ok, timeout), replaces(failed, timeout)), list(true, true)},
			{"without one only on an old link", list(replaces(timeout), replaces(old, timeout)), list(false, true)},
			{"long polls only after one", list(replaces(old, times(3, poll)), replaces(ok, times(3, poll))), list(false, true)},
			{"streams that have sent no message", replaces(ok, times(3, result(2, late, seen(seenOpened), expires, waited(sec)))), true},
			{"no deadlines below the last latency", replaces(old, slow, times(9, deadline)), false},
			{"unless they go on for a second", replaces(slow, times(2, deadline), later(900*ms), deadline), true},
			{"not if a later call has got one", replaces(result(3, nil), ok, timeout), false},
			{"not after headers", replaces(ok, result(2, late, seen(seenSent|seenHeaders), timedOut)), false},
			{"not before the request", replaces(ok, result(2, late, seen(0), timedOut)), false},
			{"not a cancellation", replaces(ok, times(3, result(2, late, sent, callEnds(cancelledBy(nil))))), false},
			{"three deadlines of callers", list(replaces(old, ok, times(2, deadline)), replaces(old, ok, times(3, deadline))), list(false, true)},
			{"in the first second only on the first link", list(replaces(ok, times(3, deadline)), replacedBy(labAfter(t, renewed), ok, times(3, deadline))), list(true, false)},
			{"not with a response between them", replaces(old, ok, times(2, deadline), ok, deadline), false},
			{"timeouts mark it as unresponsive", list(unresponsive(ok, timeout), unresponsive(old, ok, times(3, deadline))), list(true, true)},
			{"a response clears that", unresponsive(func(l *lab) { l.link().unresponsive.Store(true) }, ok), false},
		}
	})
}

func TestFallbackToThePreviousLink(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// uses returns which link each attempt gets, after a connected one was replaced.
		uses := func(steps []labStep, all ...attemptChange) (used string) {
			l := labAfter(t, inState(ready))
			old := l.link()
			with(l, append([]labStep{renewed}, steps...)...)
			for _, change := range all {
				a := attemptIn(l.group, change)
				if previous := l.link().acquirePrevious(a); previous == old {
					used += "old "
					previous.release()
				} else {
					used += "new "
				}
			}
			return used + old.GetState().String()
		}
		type steps = []labStep
		call := func(*attempt) {}
		probe := func(a *attempt) { asProbe(a); repeatable(a) }
		hung := func(l *lab) { l.link().previous.Load().unresponsive.Store(true) }
		failedWith := func(text string) labStep {
			return func(l *lab) { l.link().recordResult(attemptIn(l.group), errors.New(text)) }
		}
		oldBreaks := func(l *lab) { l.link().previous.Load().Close() }
		wakes := labAfter(t, inState(ready), renewed, parked)
		wakes.link().acquirePrevious(attemptIn(wakes.group)).release()
		acquired := func(change attemptChange, steps ...labStep) []any {
			l := labAfter(t, steps...)
			was, a := l.link(), attemptIn(l.group, change)
			got, _ := l.links.acquireFor(a, endpointA)
			defer got.release()
			return list(got == was, a.link == got && a.conn == got.ClientConn, was.refs.Load())
		}
		pause(0)
		return []rule{
			{"it wakes a parked link", wakes.link().GetState(), ready},
			{"the new link comes first", uses(nil, call), "new READY"},
			{"once it is ready the old one is closed", uses(steps{inState(ready)}, call), "new SHUTDOWN"},
			{"if it fails the old one is used", uses(steps{inState(failing)}, call), "old READY"},
			{"so it is after a second of connecting", list(uses(steps{inState(connecting)}, call), uses(steps{inState(connecting), later(sec)}, call)), "[new READY old READY]"},
			{"an idle link is not overdue", uses(steps{later(sec)}, call), "new READY"},
			{"a broken old one is dropped", uses(steps{inState(failing), oldBreaks}, call), "new SHUTDOWN"},
			{"a further link inherits it", uses(steps{inState(failing), renewed, inState(failing)}, call), "old READY"},
			{"a connected link replaces it", uses(steps{inState(ready), renewed}), "SHUTDOWN"},
			{"new options drop it", uses(steps{func(l *lab) { l.links.renewAll() }}), "SHUTDOWN"},
			{"Close closes it", uses(steps{closed}), "SHUTDOWN"},
			{"an unresponsive one gets every second probe", uses(steps{inState(failing), hung}, probe, repeatable, asProbe, probe), "new new new old READY"},
			{"it gets calls again if DNS fails", uses(steps{inState(failing), hung, failedWith("lookup a: timeout")}, call), "old READY"},
			{"it does not if the server refuses", uses(steps{inState(failing), hung, failedWith("refused")}, call), "new READY"},
			{"an attempt holds its link", acquired(call, inState(ready)), list(true, true, 2)},
			{"it may hold the old one instead", acquired(call, inState(ready), renewed, inState(failing)), list(false, true, 1)},
			{"a probe gets a new link", list(acquired(asProbe, inState(ready)), acquired(asProbe, inState(failing))), list(list(false, true, 1), list(false, true, 0))},
			{"an unused one is new enough", acquired(asProbe), list(true, true, 2)},
		}
	})
}

func TestLifetimeOfALink(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		other := failover.Endpoint{Name: "b", URL: "passthrough:///b:1"}
		update := func(list ...failover.Endpoint) labStep { return func(l *lab) { l.links.update(list) } }
		state := func(steps ...labStep) connectivity.State {
			l := labOf(t)
			was := l.link()
			with(l, steps...)
			return was.GetState()
		}
		held := func(l *lab) {
			link, _ := l.links.acquire(endpointA)
			time.AfterFunc(sec, link.release)
		}
		kept := func(steps ...labStep) []any {
			l := labAfter(t, steps...)
			return list(len(l.links.load()), len(l.links.retired), len(l.States()))
		}
		visits := func(l *lab) {
			link, _ := l.links.acquire(other)
			link.release()
		}
		twice := func(l *lab) {
			was := l.link()
			l.links.renew(was)
			next := l.link()
			if l.links.renew(was); l.link() != next {
				t.Error("a link that was replaced has replaced its successor")
			}
		}
		renewAll := func(l *lab) { l.links.renewAll(); pause(0) }
		afterClose := labAfter(t, closed)
		_, acquireErr := afterClose.links.acquireFor(attemptIn(afterClose.group), endpointA)
		_, privateErr := afterClose.links.private(linkKey{target: endpointA.URL}, serverName{})
		return []rule{
			{"an update keeps it", state(update(endpointA, other)), idle},
			{"its removal closes it", state(update(endpointA), update(other)), shutDown},
			{"not before its calls end", list(state(held, update(other)), state(held, update(other), later(sec))), list(idle, shutDown)},
			{"it may return meanwhile", state(held, update(other), update(endpointA), later(sec)), idle},
			{"it is not renewed meanwhile", replacedBy(labAfter(t, held, update(other)), renewed), false},
			{"nor is it listed", kept(held, update(other)), list(2, 0, 1)},
			{"one outside the group is not kept", kept(visits), list(1, 0, 1)},
			{"a replaced one is kept while it is in use", list(kept(held, twice), kept(held, twice, later(sec))), "[[1 1 1] [1 0 1]]"},
			{"Close waits for it", timeOf(func() { labAfter(t, held, renewed, closed) }), sec},
			{"it makes no further links", list(acquireErr, privateErr), list(errClosed, errClosed)},
			{"it checks no further endpoints", afterClose.links.checkEndpoint(startup.Endpoint{}), nil},
			{"new options keep a link connected", labAfter(t, inState(ready), renewAll).States(), "map[a:READY]"},
			{"they leave an idle one idle", labAfter(t, renewAll).States(), "map[a:IDLE]"},
		}
	})
}

func TestWhichTargetsAreAccepted(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		l := labOf(t)
		accepted := func(targets ...string) (list []string) {
			for _, target := range targets {
				if l.links.checkEndpoint(startup.Endpoint{URL: target}) == nil {
					list = append(list, target)
				}
			}
			return list
		}
		targetOf := func(target, host string) string {
			cc, err := linkKey{target: target, host: host}.dial([]grpc.DialOption{noTLS})
			if err != nil {
				t.Fatal(err)
			}
			defer cc.Close()
			return cc.Target() + " " + identityOf(cc).authority
		}
		return []rule{
			{"these are", accepted("a:1", "a", "a:https", "[::1]", "dns:///a:65535", "unix:///run/a"), "[a:1 a a:https [::1] dns:///a:65535 unix:///run/a]"},
			{"these are not", accepted("", "http://a", "https://a", "other:///a", "dns:///", "dns://a:1", "a:65536", "dns:///${HOST}:1"), "[]"},
			{"a parser's error is not quoted", &TargetError{Err: &url.Error{URL: "secret"}}, `failovergrpc: endpoint "" of service "": target "": it cannot be parsed`},
			{"a Host is the authority", targetOf("passthrough:///a:1", "localhost"), "passthrough:///a:1 localhost"},
			{"that of a pod is its target too", targetOf("192.0.2.1:1", "localhost"), "dns:///localhost localhost"},
			{"without a Host the target stays", targetOf("192.0.2.1:1", ""), "192.0.2.1:1 "},
		}
	})
}

func TestParkingOfALink(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// check returns whether a link needs further checks, its real state, and the state that it shows.
		check := func(outage bool, steps ...labStep) []any {
			l := labAfter(t, steps...)
			again := l.checkLink(l.link(), outage)
			pause(0)
			return list(again, l.link().GetState(), l.link().state())
		}
		awaited := func(l *lab) { l.ready = make(chan struct{}) }
		suspected := func(l *lab) { l.suspect(l.link(), l.group) }
		watching := func(steps ...labStep) bool {
			s := &labAfter(t, steps...).suspects
			s.mu.Lock()
			defer s.mu.Unlock()
			return s.watching
		}
		unparked := labAfter(t, inState(ready), parked)
		unparked.checkLink(unparked.link(), true)
		opened := func(l *lab) {
			for range 50 {
				l.group.Report("a", errBroken)
			}
		}
		callFails := func(l *lab) {
			l.Invoke(contextFor(t, ms), anyMethod, new(wrapperspb.StringValue), new(wrapperspb.Int32Value))
		}
		streamFails := func(l *lab) { l.NewStream(contextFor(t, ms), new(grpc.StreamDesc), anyMethod) }
		return []rule{
			{"a failing one is parked in an outage", check(true, inState(failing)), list(true, idle, failing)},
			{"it is not otherwise", check(false, inState(failing)), list(true, failing, failing)},
			{"nor while calls wait for it", check(true, inState(failing), awaited), list(true, failing, failing)},
			{"a connecting one is watched", check(true, inState(connecting)), list(true, connecting, connecting)},
			{"others are not", list(check(true), check(true, inState(ready), parked)), list(list(false, idle, idle), list(false, ready, ready))},
			{"a connection ends the parking", unparked.link().parked.Load(), false},
			{"a parked one stays so in the outage", check(true, parked), list(true, idle, failing)},
			{"it connects after that", check(false, parked), list(true, ready, ready)},
			{"a removed one is forgotten", new(Conn).checkLink(nil, true), false},
			{"a local breaker parks none", replacedBy(labAfter(t, inState(failing), opened, suspected), later(parkInterval)), false},
			{"a failed call starts the watch", list(watching(inState(failing), callFails), watching(inState(failing), streamFails)), list(true, true)},
			{"it does not on a connected link", watching(inState(ready), suspected), false},
			{"nor does a successful one", watching(callFails), false},
			{"the watch lasts while the link fails", watching(inState(failing), suspected, later(2*parkInterval)), true},
			{"it then ends", watching(suspected, later(parkInterval)), false},
		}
	})
}

func TestIdentityOfARedirectedClient(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		adopt := func(authority, userAgent string) labStep {
			return func(l *lab) { l.adopt(identity{authority, userAgent}) }
		}
		after := func(l *lab, steps ...labStep) []any {
			return list(identityOf(with(l, steps...).link().ClientConn), l.log.logged("ignore a client's WithAuthority"))
		}
		own := func() *lab { return labOf(t, grpc.WithAuthority("own"), grpc.WithUserAgent("own")) }
		many := labOf(t)
		for i := range maxIdentities + 1 {
			many.adopt(identity{userAgent: fmt.Sprint(i)})
		}
		wrongName := errors.New("x509: certificate is valid for b, not h")
		rejected := func(err error) labStep {
			return func(l *lab) { dialsGive(err)(l); l.Connect(); pause(0) }
		}
		poll := func(l *lab) { l.link().pollName(t.Context()) }
		accept := func(l *lab) {
			link, _ := l.links.acquire(endpointA)
			link, _ = link.withAcceptedName(t.Context())
			link.release()
		}
		name := func(steps ...labStep) []any {
			l := labAfter(t, append([]labStep{adopt("h", "")}, steps...)...)
			return list(identityOf(l.link().ClientConn).authority, l.log.logged("rejects a client's WithAuthority"))
		}
		return []rule{
			{"it is adopted", after(labOf(t), adopt("h", "u")), "[{h u} 0]"},
			{"the first one stays", after(labOf(t), adopt("h", "u"), adopt("h", "v"), adopt("", "w")), "[{h u} 0]"},
			{"a conflict is logged once", after(own(), adopt("h", "u"), adopt("h", "u")), "[{own own} 1]"},
			{"one without news renews nothing", replacedBy(labAfter(t, adopt("h", "")), func(l *lab) { l.links.adopt(identity{authority: "h"}) }), false},
			{"few are remembered", len(many.identities.All()), 1},
			{"an endpoint that rejects it gets its own name", list(name(rejected(wrongName), poll), name(dialsGive(wrongName), accept)), "[[ 1] [ 1]]"},
			{"other errors change no name", name(rejected(errBroken), poll, accept), "[h 0]"},
			{"the new name stays for a second", name(rejected(wrongName), poll, rejected(wrongName), poll), "[ 1]"},
			{"it may then change back", name(rejected(wrongName), poll, rejected(wrongName), later(renameInterval), poll), "[h 1]"},
			{"a link is polled once a second", name(rejected(errBroken), dialsGive(wrongName), later(900*ms), poll, later(900*ms), poll), "[h 0]"},
			{"a link with one name keeps it", replacedBy(labAfter(t, rejected(wrongName)), poll, accept), false},
			{"it is not dialed in advance", len(labAfter(t, accept).dials()), 0},
			{"the wait for a handshake is limited", timeOf(func() { name(dialsGive(errHangs), accept) }), maxHandshakeWait},
			{"the call that finds the error is never sent", with(labAfter(t, inState(ready)), func(l *lab) { dialError(t.Context(), l.link().ClientConn) }).calls.Load(), 0},
		}
	})
}

func TestStateOfARedirectedClient(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		client := func(l *lab, then ...labStep) []any {
			cc, err := grpc.NewClient("dns:///unused.test", append(l.DialOptions(), noTLS, l.dialer, grpc.WithAuthority("h"))...)
			if err != nil {
				t.Fatal(err)
			}
			defer cc.Close()
			cc.Connect()
			pause(2 * readyPollInterval)
			with(l, then...)
			return list(cc.GetState(), len(l.dials()))
		}
		registered := func(l *lab) bool {
			pause(0)
			_, found := mirrored.Load(l.mirrorID)
			return found
		}
		offered := func(l *lab) { l.DialOptions() }
		adopted := func(l *lab) { l.DialOptions(); l.adopt(identity{authority: "h"}) }
		return []rule{
			{"it connects the Conn", client(labOf(t)), list(ready, 1)},
			{"it passes its authority on before that", identityOf(with(labOf(t), func(l *lab) { client(l) }).link().ClientConn).authority, "h"},
			{"it shows a failure", client(labAfter(t, dialsGive(errBroken))), list(failing, 1)},
			{"it leaves a parked link alone", client(labAfter(t, adopted, parked)), list(failing, 0)},
			{"it connects only once", client(labOf(t), func(l *lab) { l.links.renew(l.link()) }, later(2*mirrorInterval)), list(idle, 1)},
			{"it fails when the Conn is closed", client(labOf(t), closed, later(0)), list(failing, 1)},
			{"it fails if that was closed before", client(labAfter(t, offered, closed)), list(failing, 0)},
			{"a closed Conn is forgotten", list(registered(labAfter(t, offered)), registered(labAfter(t, offered, closed))), list(true, false)},
			{"nothing is logged", labAfter(t, offered).log.logged("may ignore"), 0},
		}
	})
}

func TestProbeOnTheApplicationsConnection(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// use returns how long an attempt waits, and how often gRPC has dialed by then.
		use := func(state connectivity.State, next error, changes ...attemptChange) []any {
			l := labAfter(t, inState(state), dialsGive(next))
			took := timeOf(func() { attemptIn(l.group, changes...).use(l.link().ClientConn) })
			return list(took, len(l.dials()))
		}
		hurried := func(a *attempt) { a.Context = contextFor(t, 40*ms) }
		return []rule{
			{"it dials at once", use(failing, nil, asProbe), list("0s", 2)},
			{"it waits briefly for that", use(failing, errHangs, asProbe), list(maxRedialWait, 2)},
			{"that takes at most a quarter of its time", use(failing, errHangs, asProbe, hurried), list(10*ms, 2)},
			{"other attempts do not", use(failing, errHangs), list("0s", 1)},
			{"there may be no connection", attemptIn(nil, asProbe, func(a *attempt) { a.use(nil) }).ready(), false},
		}
	})
}

func resultOf(err error) string {
	switch {
	case err == nil:
		return "passes"
	case errors.Is(err, checker.ErrNoTransport):
		return "no transport"
	case errors.Is(err, healthcheck.ErrCannotRun):
		return "cannot run"
	case errors.Is(err, healthcheck.ErrNotFound):
		return "not found"
	case errors.Is(err, healthcheck.ErrRejected):
		return "rejected"
	}
	return "fails"
}

func (l *lab) check(changes ...func(*checker.Request)) string {
	r := &checker.Request{Endpoint: startup.Endpoint{Name: endpointA.Name, URL: endpointA.URL}, GRPC: true}
	return resultOf(l.sendCheck(contextFor(l.t, sec), *with(r, changes...)))
}

func TestResultOfAHealthCheck(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		of := func(reply error) string { return labAfter(t, replying(reply)).check() }
		internal := func(message string) string { return of(status.Error(codes.Internal, message)) }
		overHTTP := func(r *checker.Request) { r.GRPC = false }
		probe := func(r *checker.Request) { r.GRPC, r.Probe = false, true }
		closesSoon := func(l *lab) { time.AfterFunc(ms, func() { l.Close() }) }
		atPort := func(target string) []any {
			l := labOf(t)
			result := l.check(func(r *checker.Request) { r.Endpoint.URL, r.Port = target, 9 })
			return list(result, l.dials(), len(l.links.retired))
		}
		_, marshalErr := healthCodec{}.Marshal("text")
		return []rule{
			{"SERVING passes", of(nil), "passes"},
			{"another status fails", list(of(errNotServing), of(failure(codes.Unavailable)), internal("other")), "[fails fails fails]"},
			{"the service may be unknown", of(failure(codes.NotFound)), "not found"},
			{"the server may object", list(of(failure(codes.PermissionDenied)), of(failure(codes.Unauthenticated))), "[rejected rejected]"},
			{"it may lack the health service", list(of(failure(codes.Unimplemented)), internal("grpc: failed to unmarshal"), internal("grpc: error unmarshalling request")), "[cannot run cannot run cannot run]"},
			{"an HTTP check needs another transport", labOf(t).check(overHTTP), "no transport"},
			{"so does one after Close", labAfter(t, closed).check(), "no transport"},
			{"so does one that Close interrupts", labAfter(t, replying(errHangs), closesSoon).check(), "no transport"},
			{"a wrong target fails", labOf(t).check(func(r *checker.Request) { r.Endpoint.URL = "" }), "fails"},
			{"a probe passes with any response", labAfter(t, replying(failure(codes.Unauthenticated))).check(probe), "passes"},
			{"it fails without one", labAfter(t, dialsGive(errBroken)).check(probe), "fails"},
			{"it does not wait for gRPC's backoff", labAfter(t, inState(failing), dialsGive(nil)).check(), "passes"},
			{"another port gets its own connection", list(atPort("passthrough:///a:1"), atPort("passthrough:a:1")), "[[passes [a:9] 0] [passes [a:9] 0]]"},
			{"a socket file has no port", atPort("unix:///run/a"), "[cannot run [] 0]"},
			{"the codec needs protocol buffers", list(marshalErr, healthCodec{}.Unmarshal(nil, "text")), list(errNotProto, errNotProto)},
		}
	})
}

func TestConnectionsOfAHealthCheck(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// of returns the result of a check, the number of dials so far, and whether it replaces the link.
		of := func(steps ...labStep) []any {
			l := labAfter(t, steps...)
			was := l.link()
			return list(l.check(), len(l.dials()), l.link() != was)
		}
		up, old := inState(ready), later(minLinkAge)
		checked := func(l *lab) { l.check() }
		return []rule{
			{"it uses that of the calls", of(up, old), "[passes 1 false]"},
			{"a failure on a new one is final", of(old, replying(errNotServing)), "[fails 1 false]"},
			{"so is a missing service", of(up, old, replying(failure(codes.Unimplemented))), "[cannot run 1 false]"},
			{"so is a timeout", of(up, old, replying(errHangs)), "[fails 1 false]"},
			{"another failure is repeated on a new one", of(up, old, replying(errNotServing, errNotServing)), "[fails 2 false]"},
			{"a pass there replaces the link", of(up, old, replying(errNotServing)), "[passes 2 true]"},
			{"so does a slow handshake", of(up, old, replying(errNotServing), dialsGive(errHangs)), "[fails 2 true]"},
			{"a young link stays", of(up, replying(errNotServing)), "[passes 2 false]"},
			{"after a failure new connections decide", of(up, replying(errNotServing), checked), "[passes 3 false]"},
			{"they are closed", len(labAfter(t, up, replying(errNotServing), checked).links.retired), 0},
		}
	})
}

func TestServiceConfigOfACall(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		connWith := func(fields string) *grpc.ClientConn {
			config := `{"methodConfig":[{"name":[{}]` + fields + `}]}`
			return with(labOf(t, grpc.WithDefaultServiceConfig(config)), inState(ready)).link().ClientConn
		}
		timed, zero, waits, empty := connWith(`,"timeout":"5s"`), connWith(`,"timeout":"0s"`), connWith(`,"waitForReady":true`), connWith(`,"waitForReady":false`)
		left := func(ctx context.Context) any {
			if deadline, ok := ctx.Deadline(); ok {
				return time.Until(deadline)
			}
			return nil
		}
		configured := func(cc *grpc.ClientConn, c *call) []any {
			config := new(serviceConfig)
			config.adopt(cc)
			config.lookup(c.method) // The call gets the cached form.
			if cancel := c.configure(config); cancel != nil {
				defer cancel()
			}
			return list(left(c.ctx), c.waits())
		}
		within := func(d time.Duration) *call { return &call{ctx: contextFor(t, d)} }
		plain := func() *call { return &call{ctx: t.Context()} }
		// pending returns the same for a call that began a second before its config was known, and whether
		// later calls know that.
		pending := func(cc *grpc.ClientConn, c *call, learn attemptChange) []any {
			config := new(serviceConfig)
			defer c.configure(config)()
			time.Sleep(sec)
			learn(&attempt{Context: c.ctx, call: c, conn: cc})
			return list(left(c.ctx), c.waits(), config.source.Load() != nil)
		}
		resolved := func(a *attempt) { a.resolved(a) }
		resolvedAt := func(d time.Duration) attemptChange { return func(a *attempt) { a.resolved(contextFor(t, d)) } }
		returned := func(err error) attemptChange { return func(a *attempt) { a.returned(err) } }
		cached := func(after time.Duration) []any {
			config := new(serviceConfig)
			config.adopt(timed)
			config.lookup(anyMethod)
			time.Sleep(after)
			config.adopt(waits)
			adopted := config.source.Swap(waits) == waits
			_, waits, _ := config.lookup(anyMethod)
			return list(adopted, waits)
		}
		full := new(serviceConfig)
		full.adopt(timed)
		full.methods.Update(func(all map[string]*methodConfig) {
			for i := range maxCachedMethods {
				all[fmt.Sprint(i)] = nil
			}
		})
		uncached, _, _ := full.lookup(anyMethod)
		var configs serviceConfigs
		first := configs.of(timed)
		configs.of(with(connWith(""), func(cc *grpc.ClientConn) { cc.Close() }))
		configs.of(waits)
		return []rule{
			{"its timeout applies", list(configured(timed, plain()), configured(timed, within(time.Minute)), configured(zero, plain())), "[[5s false] [5s false] [0s false]]"},
			{"an earlier deadline stays", configured(timed, within(sec)), "[1s false]"},
			{"waitForReady applies", list(configured(waits, plain()), configured(empty, plain())), "[[<nil> true] [<nil> false]]"},
			{"an option overrides it", configured(waits, &call{ctx: t.Context(), wait: waitNever}), "[<nil> false]"},
			{"a late timeout runs from the resolution", list(pending(timed, plain(), resolved), pending(timed, within(time.Minute), resolved)), "[[5s false true] [5s false true]]"},
			{"it ends with the attempt", list(pending(timed, plain(), resolvedAt(4*sec)), pending(timed, within(time.Minute), resolvedAt(4*sec))), "[[4s false true] [4s false true]]"},
			{"it does not extend the deadline", pending(timed, within(3*sec), resolved), "[2s false true]"},
			{"it may be zero", list(pending(zero, plain(), resolved), pending(zero, plain(), returned(errBroken))), "[[0s false true] [-1s false true]]"},
			{"only the first one counts", pending(timed, plain(), func(a *attempt) { resolved(a); a.conn = zero; resolved(a) }), "[5s false true]"},
			{"a late waitForReady applies", list(pending(waits, plain(), resolved), pending(waits, plain(), returned(errBroken))), "[[<nil> true true] [<nil> true true]]"},
			{"an empty config may be a failed resolver", list(pending(empty, plain(), resolved), pending(empty, plain(), returned(errBroken))), "[[<nil> false false] [<nil> false false]]"},
			{"a success confirms it", pending(empty, plain(), returned(nil)), "[<nil> false true]"},
			{"without the handler it runs from the start", pending(timed, plain(), returned(errBroken)), "[4s false true]"},
			{"with the handler the end adds nothing", pending(timed, plain(), func(a *attempt) { seen(0)(a); a.returned(nil) }), "[<nil> false false]"},
			{"there may be no connection", list(pending(nil, plain(), resolved), pending(nil, plain(), returned(nil))), "[[<nil> false false] [<nil> false false]]"},
			{"a config and its source last for 100 ms", list(cached(configMaxAge-1), cached(configMaxAge)), "[[false false] [true true]]"},
			{"the cache is bounded", list(uncached, len(full.methods.All())), list(5*sec, maxCachedMethods)},
			{"each open connection has one", list(configs.of(timed) == first, len(configs.byConn.All()), configs.of(nil) == nil), list(true, 2, true)},
		}
	})
}

func TestContextOfACallWithAPendingConfig(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		ends := func(parent context.Context, steps ...func(*pendingConfig)) []any {
			p := with(newPendingConfig(parent), steps...)
			return list(timeOf(func() { <-p.Done() }), p.Err())
		}
		timeout := func(p *pendingConfig) { p.apply(time.Now(), sec, false) }
		cancel := (*pendingConfig).cancel
		_, hasDeadline := with(newPendingConfig(t.Context()), cancel, timeout).Deadline()
		return []rule{
			{"it ends at its timeout", ends(t.Context(), timeout), list(sec, context.DeadlineExceeded)},
			{"it ends with its parent", ends(contextFor(t, ms), timeout), list(ms, context.DeadlineExceeded)},
			{"it shows that at once", newPendingConfig(cancelledBy(nil)).Err(), context.Canceled},
			{"it ends with the call", ends(t.Context(), timeout, cancel, cancel), list("0s", context.Canceled)},
			{"it then gets no deadline", hasDeadline, false},
		}
	})
}
