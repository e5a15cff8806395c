package failovergrpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

const pushbackKey, faultKey = "grpc-retry-pushback-ms", "murmuration-fault"

func internal(a *attempt)     { a.internal = true }
func clientStream(a *attempt) { a.call.clientStreams = true }

func TestHowAStatusOfTheServerIsClassified(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		g, _ := groupOf(t)
		at := func(stage stage, err error, changes ...attemptChange) string {
			a := attemptIn(g, append(changes, seen(seenSent|seenStatus))...)
			return marksOf(a.call.classify(a.Context, a, stage, err))
		}
		of := func(code codes.Code, changes ...attemptChange) string {
			return at(stageRequest, failure(code), changes...)
		}
		retryCode := func(retries bool) attemptChange {
			return func(a *attempt) { a.call.retryCode = func(codes.Code) bool { return retries } }
		}
		failCode := func(a *attempt) { a.call.owner = &Conn{FailCode: func(codes.Code) bool { return true }} }
		never := func(a *attempt) { a.call.ctx = WithoutResend(a.call.ctx) }
		failFast := func(a *attempt) { a.call.ctx = retry.WithFailFast(a.call.ctx) }
		below := func(pairs ...string) attemptChange { return trailerOf(append(pairs, faultKey, "below")...) }
		postponed := below(pushbackKey, "-1", attempts.RetryTrailer, attempts.RetryLater)
		withInfo := func(info *errdetails.RetryInfo) string {
			s, _ := status.New(codes.ResourceExhausted, "").WithDetails(new(errdetails.Help), info)
			return at(stageRequest, s.Err(), repeatable)
		}
		pauseAfter := func(code codes.Code) time.Duration {
			a := attemptIn(g, trailerOf(pushbackKey, "2000"), seen(seenSent|seenStatus))
			return attempts.Classify(a, a.call.classify(a.Context, a, stageRequest, failure(code)), false, nil).Pause
		}
		const unavailable, blamed = "Unavailable +Unavailable", "Unavailable +NoFault +Downstream +Unavailable"
		return []rule{
			{"UNAUTHENTICATED is a denial", of(codes.Unauthenticated), "Unauthenticated +Denied neutral final"},
			{"PERMISSION_DENIED is none", of(codes.PermissionDenied), "PermissionDenied neutral final"},
			{"CANCELLED is a response", of(codes.Canceled), "Canceled neutral final"},
			{"INTERNAL is a final failure", of(codes.Internal, repeatable), "Internal final"},
			{"UNAVAILABLE is final", of(codes.Unavailable), unavailable + " final"},
			{"unless the call is repeatable", of(codes.Unavailable, repeatable), unavailable},
			{"an interceptor may say so", of(codes.Unavailable, seen(seenWithResend)), unavailable},
			{"it may forbid that", of(codes.Unavailable, repeatable, seen(seenWithoutResend)), unavailable + " final"},
			{"not with WithoutResend", of(codes.Unavailable, never, seen(seenWithResend)), unavailable + " final"},
			{"that does not concern the opening of a stream", at(stageOpening, failure(codes.Unavailable), never), unavailable},
			{"not in a committed stream", at(stageCommitted, failure(codes.Unavailable), repeatable), unavailable + " final"},
			{"not after a reply", of(codes.Unavailable, repeatable, seen(seenMessage)), unavailable + " final"},
			{"after headers only if it is repeatable", list(of(codes.Unavailable, seen(seenHeaders)), of(codes.Unavailable, seen(seenHeaders), repeatable)), list(unavailable+" final", unavailable)},
			{"so it is with DEADLINE_EXCEEDED", list(of(codes.DeadlineExceeded), of(codes.DeadlineExceeded, repeatable)), "[DeadlineExceeded final DeadlineExceeded]"},
			{"RESOURCE_EXHAUSTED is no fault", of(codes.ResourceExhausted, repeatable), "ResourceExhausted +NoFault +Throttled final"},
			{"pushback is a reason to retry it", of(codes.ResourceExhausted, trailerOf(pushbackKey, "2000"), repeatable), "ResourceExhausted +NoFault +Throttled after 2s"},
			{"it makes no call repeatable", of(codes.ResourceExhausted, trailerOf(pushbackKey, "2000")), "ResourceExhausted +NoFault +Throttled final"},
			{"the delay is kept for other calls", list(pauseAfter(codes.Unavailable), pauseAfter(codes.ResourceExhausted), pauseAfter(codes.NotFound)), "[2s 2s 0s]"},
			{"it may be 0", of(codes.Unavailable, internal, trailerOf(pushbackKey, "0"), repeatable), unavailable},
			{"RetryInfo is pushback", withInfo(&errdetails.RetryInfo{RetryDelay: durationpb.New(sec)}), "ResourceExhausted +NoFault +Throttled after 1s"},
			{"it needs a delay", withInfo(new(errdetails.RetryInfo)), "ResourceExhausted +NoFault +Throttled final"},
			{"negative pushback forbids a retry", of(codes.Unavailable, trailerOf(pushbackKey, "-1"), repeatable), unavailable + " final"},
			{"that of an internal endpoint is passed on", of(codes.Unavailable, internal, trailerOf(pushbackKey, "-1")), unavailable + " refused"},
			{"an internal endpoint may blame a dependency", of(codes.Unavailable, internal, below()), blamed + " final"},
			{"a repeatable call is then retried", of(codes.Unavailable, internal, below(), repeatable), blamed},
			{"other endpoints may not", of(codes.Unavailable, below(retrygrpc.Because, "db"), repeatable), unavailable},
			{"it may postpone a call", of(codes.Unavailable, internal, postponed, repeatable), blamed + " +Postponed"},
			{"a proxy may join the values", of(codes.Unavailable, internal, trailerOf(pushbackKey, "-1", faultKey, "below,below", attempts.RetryTrailer, "other, later"), repeatable), blamed + " +Postponed"},
			{"that call must be repeatable", of(codes.Unavailable, internal, postponed), blamed + " +Postponed final"},
			{"it keeps a positive pushback", of(codes.Unavailable, internal, below(pushbackKey, "0", attempts.RetryTrailer, attempts.RetryLater), repeatable), blamed + " +Postponed"},
			{"it must be able to wait", of(codes.Unavailable, internal, postponed, failFast), blamed + " refused"},
			{"other endpoints cannot postpone it", of(codes.Unavailable, postponed, repeatable), unavailable + " final"},
			{"a failure may have a cause", of(codes.Internal, internal, trailerOf(retrygrpc.Because, "db")), "Internal +Cause final"},
			{"another status has none", of(codes.NotFound, internal, trailerOf(retrygrpc.Because, "db")), "NotFound neutral final"},
			{"RetryCode makes a code a reason to wait", of(codes.Aborted, retryCode(true), repeatable), "Aborted +Selected neutral"},
			{"it does not for one request's code", of(codes.Internal, retryCode(true), repeatable), "Internal"},
			{"it makes no call repeatable", of(codes.Aborted, retryCode(true)), "Aborted neutral final"},
			{"it may exclude a code", of(codes.Unavailable, retryCode(false), repeatable), unavailable + " final"},
			{"FailCode makes a failure", of(codes.Unauthenticated, failCode, repeatable), "Unauthenticated +Denied +Selected"},
			{"it does not apply to a failure", of(codes.Internal, failCode, repeatable), "Internal final"},
			{"a response that is too large is a local fault", at(stageRequest, status.Error(codes.ResourceExhausted, "larger than max"), seen(seenHeaders)), "ResourceExhausted +NoFault neutral final"},
			{"a quota after headers is not", of(codes.ResourceExhausted, seen(seenHeaders)), "ResourceExhausted +NoFault +Throttled final"},
			{"a server may forward a refusal", at(stageRequest, status.Error(codes.Unavailable, "stream terminated by RST_STREAM with error code: REFUSED_STREAM")), unavailable + " final"},
			{"or the text of a call that was cut short", at(stageRequest, status.Error(codes.Unavailable, status.Convert(errCutShort).Message())), unavailable + " final"},
			{"it may forward a reset", at(stageRequest, status.Error(codes.Internal, "stream terminated by RST_STREAM"), repeatable), "Internal final"},
		}
	})
}

func TestHowAnErrorOfTheClientIsClassified(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		up, down := labAfter(t, inState(ready)), labAfter(t, inState(failing))
		at := func(stage stage, err error, changes ...attemptChange) string {
			a := attemptIn(up.group, changes...)
			return marksOf(a.call.classify(a.Context, a, stage, err))
		}
		of := func(err error, changes ...attemptChange) string { return at(stageRequest, err, changes...) }
		unavailable := func(message string) error { return status.Error(codes.Unavailable, message) }
		lost, deadline := failure(codes.Unavailable), failure(codes.DeadlineExceeded)
		unsent, sent := seen(0), seen(seenSent)
		connected := func(a *attempt) { a.conn = up.link().ClientConn }
		ownedBy := func(l *lab) attemptChange { return func(a *attempt) { a.call.owner = l.Conn } }
		deferred := func(a *attempt) { a.call.startWaiting = func() {} }
		retryNothing := func(a *attempt) { a.call.retryCode = func(codes.Code) bool { return false } }
		failCode := func(a *attempt) { a.call.owner = &Conn{FailCode: func(codes.Code) bool { return true }} }
		refused := unavailable("stream terminated by RST_STREAM with error code: REFUSED_STREAM")
		renews := func(changes ...attemptChange) bool {
			l := labAfter(t, inState(ready))
			was := l.link()
			of(deadline, append(changes, unsent, func(a *attempt) { a.link, a.conn = was, was.ClientConn })...)
			return l.link() != was
		}
		const unreached, excused = "Unavailable +Unreached +Unavailable", "Unavailable +Unreached +NoFault +Unavailable"
		return []rule{
			{"no connection", of(lost, unsent), unreached},
			{"that needs no stats handler", of(lost), unreached},
			{"RetryCode does not decide about it", of(lost, unsent, retryNothing), unreached},
			{"a wrong certificate", of(unavailable("tls: failed to verify certificate: x509: expired"), unsent), unreached + " +Hopeless"},
			{"a server without HTTP/2", cannotEverConnect(status.New(codes.Unavailable, "missing selected ALPN property")), true},
			{"a timeout in the dial", of(deadline, unsent, timedOut), "DeadlineExceeded +Unreached"},
			{"a broken connection", of(lost, sent), "Unavailable +Unavailable final"},
			{"without a handler a stream counts as sent", of(lost, trailerOf()), "Unavailable +Unavailable final"},
			{"a stream of requests is sent once it is open", list(of(lost, clientStream, seen(seenOpened)), of(lost, seen(seenOpened))), list("Unavailable +Unavailable final", unreached)},
			{"its first message may still fail locally", of(failure(codes.Internal), clientStream, seen(seenOpened)), "Internal +NoFault neutral final"},
			{"a repeatable call is retried after a broken connection", of(lost, sent, repeatable), "Unavailable +Unavailable"},
			{"a proxy's 503 may follow the work", of(unavailable("unexpected HTTP status code received from server: 503"), sent), "Unavailable +Unavailable final"},
			{"a refused stream", of(refused, sent), unreached},
			{"that needs the handler", of(refused, trailerOf()), "Unavailable +Unavailable final"},
			{"it needs its code", of(status.Error(codes.Internal, "transport is closing"), sent), "Internal final"},
			{"a GOAWAY", of(unavailable("the connection is draining"), sent), unreached},
			{"the same text from the server", of(unavailable("the connection is draining"), seen(seenStatus)), "Unavailable +Unavailable"},
			{"a reset", of(status.Error(codes.Internal, "stream terminated by RST_STREAM with error code: CANCEL"), sent, repeatable), "Internal"},
			{"an end without a status", of(status.Error(codes.Internal, "server closed the stream without sending trailers"), sent, repeatable), "Internal"},
			{"an end within a message", of(status.Error(codes.Internal, "unexpected EOF"), seen(seenSent|seenHeaders), repeatable), "Internal"},
			{"a second reply without the handler", of(status.Error(codes.Internal, "cardinality violation: expected <EOF> for non server-streaming RPCs")), "Internal final"},
			{"an end before the request", of(io.EOF, unsent), unreached},
			{"one with an unknown status", of(io.EOF, seen(seenStatus), retryNothing), excused},
			{"one after the timeout", of(io.EOF, unsent, timedOut), "DeadlineExceeded +Unreached"},
			{"io.EOF of an interceptor", list(of(io.EOF, sent), of(io.EOF, trailerOf())), "[Unknown final Unknown final]"},
			{"a timeout that appears as a cancellation", of(failure(codes.Canceled), sent, timedOut, repeatable), "DeadlineExceeded"},
			{"a closed client", of(failure(codes.Canceled), sent), "Canceled +NoFault neutral final"},
			{"FailCode does not decide about it", of(failure(codes.Canceled), sent, failCode, repeatable), "Canceled +NoFault neutral final"},
			{"a cancellation without the handler", of(failure(codes.Canceled), trailerOf()), "Canceled neutral final"},
			{"a request that cannot be encoded", of(failure(codes.Internal), unsent), "Internal +NoFault neutral final"},
			{"a response that cannot be decoded", of(failure(codes.Internal), seen(seenHeaders)), "Internal final"},
			{"a response that is too large", of(failure(codes.ResourceExhausted), seen(seenSent|seenHeaders)), "ResourceExhausted +NoFault neutral final"},
			{"credentials that fail", of(lost, unsent, connected), "Unavailable +NoFault +Unavailable +Unprepared"},
			{"credentials that time out", of(failure(codes.Unauthenticated), unsent, connected, timedOut), "DeadlineExceeded +NoFault +Unprepared"},
			{"those of a call option", of(status.Error(codes.Internal, "per-RPC creds failed"), unsent, timedOut), "DeadlineExceeded +NoFault +Unprepared"},
			{"a denial at the timeout", of(failure(codes.Unauthenticated), seen(seenStatus), timedOut), "Unauthenticated +Denied neutral final"},
			{"credentials that are cancelled", of(failure(codes.Unauthenticated), unsent, func(a *attempt) { a.Context = cancelledBy(nil) }), "Unauthenticated +NoFault +Denied neutral final"},
			{"a timeout at the stream limit", of(deadline, unsent, connected, timedOut), "DeadlineExceeded +NoFault"},
			{"it renews the connection", list(renews(timedOut), renews(func(a *attempt) { a.Context = expiredBy(nil) })), list(true, true)},
			{"other ends do not", list(renews(), renews(func(a *attempt) { a.Context = cancelledBy(nil) }), renews(timedOut, sent)), list(false, false, false)},
			{"a timeout with WaitForReady", list(of(deadline, unsent, timedOut, waiting), of(deadline, seen(seenWaits), timedOut)), "[DeadlineExceeded +Unreached +NoFault DeadlineExceeded +Unreached +NoFault]"},
			{"another error with it", of(lost, unsent, waiting), unreached},
			{"a call that waits in its Conn tries other endpoints", of(lost, unsent, waiting, ownedBy(up)), excused},
			{"it stops if all are unreachable", of(lost, unsent, waiting, ownedBy(down)), "Unavailable +Unreached +NoFault final"},
			{"so does one whose wait was deferred", of(lost, unsent, waiting, deferred), "Unavailable +Unreached +NoFault final"},
			{"that needs WaitForReady", of(lost, unsent, deferred), unreached},
			{"a wrong target", of(&attempts.UnsentError{Err: errBroken}), "Internal unsent"},
			{"a closed Conn", of(&attempts.UnsentError{Err: errClosed}), "Canceled unsent"},
		}
	})
}

func TestErrorOfACall(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		g, _ := groupOf(t)
		result := func(err error, changes ...attemptChange) *StatusError {
			return attemptIn(g, changes...).call.result(err).(*StatusError)
		}
		// of returns the code, the endpoint, and the context error that the error stands for.
		of := func(err error, changes ...attemptChange) []any {
			e := result(err, changes...)
			return list(codes.Code(e.GRPCCode()), e.Endpoint, e.ctx)
		}
		last := func(code codes.Code, changes ...attemptChange) error {
			a := attemptIn(g, append(changes, seen(seenSent|seenStatus))...)
			return a.call.classify(a.Context, a, stageRequest, failure(code))
		}
		tried := func(err, stop error) error { return &retry.Error{Attempts: 1, Err: err, Stop: stop} }
		deadline, cancelled := context.DeadlineExceeded, context.Canceled
		expired, left, closed := callEnds(expiredBy(nil)), callEnds(cancelledBy(nil)), callEnds(cancelledBy(errClosed))
		awaited := func(code codes.Code) attemptChange {
			return func(a *attempt) { a.call.connectErr = newStatusError(anyMethod, "a", code, "refused") }
		}
		open, full := &breaker.OpenError{Endpoint: "b"}, new(quota.Error)
		hasAttempts := func(err error) bool { _, has := errors.AsType[*retry.Error](err); return has }
		tooLittleTime := result(tried(last(codes.Unavailable), &net.OpError{Err: fmt.Errorf("%w: %w", errBroken, deadline)}))
		return []rule{
			{"it has the status of the last attempt", of(tried(last(codes.NotFound), nil)), "[NotFound a <nil>]"},
			{"it has its text", result(tried(last(codes.NotFound), nil)), "rpc error: code = NotFound desc = failed"},
			{"more attempts or a stop add to that", list(result(&retry.Error{Attempts: 2, Err: errBroken}).Error() == "broken", result(tried(errBroken, io.EOF)).Error() == "broken"), list(false, false)},
			{"the server's timeout is a deadline", of(tried(last(codes.DeadlineExceeded), nil)), list("DeadlineExceeded", "a", deadline)},
			{"the caller may leave between attempts", of(tried(last(codes.Unavailable), cancelled), left), list("Canceled", "a", cancelled)},
			{"a matching status keeps its message", result(tried(last(codes.Canceled, left), cancelled), left).status.Message(), "failed"},
			{"it may leave after the last attempt", of(tried(last(codes.Unavailable), nil), left), "[Unavailable a <nil>]"},
			{"a final response at the deadline stays", of(tried(last(codes.NotFound, expired), deadline), expired), "[NotFound a <nil>]"},
			{"it then mentions no deadline", result(tried(last(codes.NotFound, expired), deadline), expired).Unwrap().(*retry.Error).Stop == deadline, false},
			{"a retryable one does not", of(tried(last(codes.Unavailable, expired, repeatable), deadline), expired), list("DeadlineExceeded", "a", deadline)},
			{"too little time is no deadline", list(errors.Is(tooLittleTime, deadline), errors.As(insufficientTimeError{deadline}, new(net.Error)), tooLittleTime.Timeout()), list(false, false, false)},
			{"its other causes can be found", list(errors.Is(tooLittleTime, errBroken), errors.As(tooLittleTime, new(*net.OpError))), list(true, true)},
			{"unrelated ones cannot", list(errors.Is(tooLittleTime, io.EOF), errors.As(tooLittleTime, new(*net.DNSError))), list(false, false)},
			{"a rejection is UNAVAILABLE", of(open), "[Unavailable b <nil>]"},
			{"it stays so if the caller leaves", of(open, left), "[Unavailable b <nil>]"},
			{"unless the call has waited", list(of(open, left, waiting), of(errors.Join(open, cancelled), left)), list(list("Canceled", "b", cancelled), list("Canceled", "b", cancelled))},
			{"it stays so if the caller has not left", of(open, waiting), "[Unavailable b <nil>]"},
			{"a rejection after an attempt keeps the status", of(tried(last(codes.NotFound), open)), "[NotFound a <nil>]"},
			{"a full quota is RESOURCE_EXHAUSTED", of(full), "[ResourceExhausted  <nil>]"},
			{"the wait for it may expire", of(full, expired), list("DeadlineExceeded", "", deadline)},
			{"a closed group cancels", of(failover.ErrClosed), "[Canceled  <nil>]"},
			{"other errors are converted", list(of(errBroken, left), of(failure(codes.Aborted))), "[[Unknown  <nil>] [Aborted  <nil>]]"},
			{"Close cancels", result(cancelled, closed), errClosed},
			{"that keeps the attempts", hasAttempts(result(tried(errBroken, cancelled), closed)), true},
			{"it changes no other result", of(tried(last(codes.NotFound), nil), closed), "[NotFound a <nil>]"},
			{"an attempt names Close too", status.Convert(last(codes.Canceled, closed)).Message(), errClosed},
			{"the wait for a connection has gRPC's wording", result(errBroken, awaited(codes.Unavailable), expired), "rpc error: code = DeadlineExceeded desc = latest balancer error: refused"},
			{"a slow dial has none", result(errBroken, awaited(codes.DeadlineExceeded), left), "rpc error: code = Canceled desc = refused"},
			{"only Close ends that wait early", list(result(errBroken, awaited(codes.Unavailable)), result(errBroken, awaited(codes.Unavailable), closed)), list(errClosed, errClosed)},
			{"an attempt's timeout has its cause", errors.Is(last(codes.DeadlineExceeded, timedOut), attempts.ErrTimeout), true},
			{"no error matches nil", new(StatusError).Is(nil), false},
		}
	})
}

func TestWhenACallGoesThroughTheGroupAgain(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		up := labAfter(t, inState(ready))
		inConn := func(a *attempt) { waiting(a); a.call.owner = up.Conn }
		restarts := func(err error, changes ...attemptChange) bool {
			a := attemptIn(up.group, changes...)
			return a.call.awaitRestart(a, err)
		}
		local := &breaker.OpenError{Source: inspect.SourceLocal}
		rejected := func(a *attempt) { a.call.awaitRestart(nil, local) }
		tellsGroup := func(a *attempt) bool { return attempts.Of(a.call.groupContext(t.Context())).WaitForReady }
		started := 0
		cutShort := func(a *attempt) { a.waitCutShort = true; a.call.deferWaiting(func() { started++ }) }
		deferred := attemptIn(up.group, cutShort)
		deferred.call.awaitRestart(deferred, errBroken)
		lost := newStatusError(anyMethod, "a", codes.Unavailable, "")
		waited := func(timeout time.Duration, then labStep) []any {
			l := labAfter(t, inState(failing), dialsGive(nil), func(l *lab) { l.links.renew(l.link()) }, then)
			a := attemptIn(l.group, waiting, callEnds(contextFor(t, timeout)), func(a *attempt) { a.call.owner = l.Conn })
			var again bool
			took := timeOf(func() { again = a.call.awaitRestart(a, lost) })
			return list(again, took, a.call.connectErr != nil)
		}
		closesSoon := func(l *lab) { dialsGive(errBroken)(l); time.AfterFunc(sec/2, func() { l.Close() }) }
		return []rule{
			{"not after a success", restarts(nil, inConn), false},
			{"after a local rejection with WaitForReady", restarts(local, waiting), true},
			{"the group is then told to wait", list(tellsGroup(attemptIn(up.group, waiting)), tellsGroup(attemptIn(up.group, waiting, rejected))), list(false, true)},
			{"that happens once", restarts(local, waiting, rejected), false},
			{"not without WaitForReady", restarts(local), false},
			{"not after throttling", list(restarts(&breaker.OpenError{Source: inspect.SourceCluster}, waiting), restarts(&breaker.OpenError{Source: inspect.SourceLocal, AdmitRatio: 0.5}, waiting)), list(false, false)},
			{"a deferred wait begins once", list(started, deferred.call.startWaiting == nil), list(1, true)},
			{"it restarts the call", restarts(errBroken, cutShort), true},
			{"not after the call's end", restarts(errBroken, cutShort, callEnds(cancelledBy(nil))), false},
			{"an option needs no deferral", attemptIn(up.group, waiting, cutShort).call.startWaiting == nil, true},
			{"after a failed dial in a Conn", list(restarts(lost, inConn), restarts(failure(codes.DeadlineExceeded), inConn)), list(true, true)},
			{"not after another error", restarts(failure(codes.Internal), inConn), false},
			{"not after a request", restarts(lost, inConn, seen(seenSent)), false},
			{"not after a stream of requests has opened", restarts(lost, inConn, clientStream, seen(seenOpened)), false},
			{"not with a connection", restarts(lost, inConn, func(a *attempt) { a.conn = up.link().ClientConn }), false},
			{"it connects an idle link", waited(sec, later(0)), list(true, 2*readyPollInterval, false)},
			{"the deadline ends the wait", waited(sec, dialsGive(errBroken)), list(false, sec, true)},
			{"so does Close", waited(sec, closesSoon), list(false, sec/2, true)},
		}
	})
}

func TestWhatAnAttemptRecords(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		g, _ := groupOf(t)
		var h statsHandler
		events := func(all ...stats.RPCStats) uint32 {
			a := attemptIn(g, seen(seenWaits))
			for _, e := range all {
				h.HandleRPC(a, e)
				h.HandleRPC(t.Context(), e) // Other calls have no attempt.
			}
			return a.seen.Load() &^ (seenHandler | seenWaits)
		}
		tagged := func(failFast bool) uint32 {
			a := attemptIn(g)
			h.TagRPC(a, &stats.RPCTagInfo{FailFast: failFast})
			return a.seen.Load()
		}
		resets := func(reply any, events uint32) bool {
			a := attemptIn(g, seen(events|seenMessage))
			a.resetReply(reply)
			return !a.saw(seenMessage)
		}
		partial := wrapperspb.String("a")
		resets(partial, 0)
		type wrapper struct{ *wrapperspb.StringValue }
		outputs := func(a *attempt) []any {
			header, trailer, from := metadata.Pairs("old", ""), metadata.Pairs("old", ""), peer.Peer{Addr: new(net.TCPAddr)}
			c := Options{}.newCall(t.Context(), g, anyMethod, []grpc.CallOption{grpc.Header(&header), grpc.Trailer(&trailer), grpc.Peer(&from)})
			c.finish(a, nil)
			return list(header, trailer, from.Addr)
		}
		split := func(opts ...grpc.CallOption) []any {
			others, outputs := splitOptions(opts)
			return list(len(others), len(outputs))
		}
		other, output := grpc.WaitForReady(true), grpc.Peer(new(peer.Peer))
		noWait := func(changes ...attemptChange) bool {
			a := attemptIn(g, changes...)
			return waitModeOf(waitUnset, a.options(a.call)) == waitNever
		}
		owned := func(a *attempt) { a.call.owner = new(Conn) }
		pending := func(a *attempt) { a.call.pending = new(pendingConfig) }
		outgoing := func(pairs ...string) metadata.MD {
			md, _ := metadata.FromOutgoingContext((&call{ctx: metadata.AppendToOutgoingContext(t.Context(), pairs...)}).withoutReservedMetadata())
			return md
		}
		return []rule{
			{"the handler and WaitForReady", list(tagged(true), tagged(false)), list(seenHandler, seenHandler|seenWaits)},
			{"each event", events(new(stats.OutHeader), new(stats.OutPayload), new(stats.InHeader), new(stats.InPayload), new(stats.InTrailer), new(stats.Begin)), seenOpened | seenSent | seenHeaders | seenMessage | seenStatus},
			{"a transparent retry starts again", events(new(stats.OutPayload), &stats.Begin{IsTransparentRetryAttempt: true}), seenResent},
			{"it is counted", h.transparent.Load(), 2},
			{"a reply without a status is cleared", list(resets(wrapperspb.String("a"), 0), partial.GetValue()), list(true, "")},
			{"other replies stay", list(resets(partial, seenStatus), resets("text", 0), resets(wrapper{partial}, 0)), list(false, false, false)},
			{"the caller gets the metadata without the cause", outputs(attemptIn(g, trailerOf("a", "1", retrygrpc.Because, "db"))), "[map[] map[a:[1]] <nil>]"},
			{"it keeps its own without a stream", list(outputs(attemptIn(g)), outputs(nil)), "[[map[old:[]] map[old:[]] :0] [map[old:[]] map[old:[]] :0]]"},
			{"the outputs are taken from the options", list(split(other), split(other, output, other, output)), "[[1 0] [2 2]]"},
			{"gRPC does not wait where the call does", list(noWait(owned, waiting), noWait(owned, pending), noWait(func(a *attempt) { a.call.startWaiting = func() {} })), list(true, true, true)},
			{"otherwise it may", list(noWait(owned), noWait(pending), noWait(waiting)), list(false, false, false)},
			{"reserved metadata is removed", list(outgoing("a", "1", retrygrpc.Priority, "1"), outgoing(retrygrpc.PreviousAttempts, "1")), "[map[a:[1]] map[]]"},
			{"only methods can be idempotent", list(describedIdempotent("/no.Such/Method"), describedIdempotent("/google.protobuf/Duration")), list(false, false)},
		}
	})
}

func TestCacheOfIdempotencyLevelsIsBounded(t *testing.T) {
	var c levelCache
	for i := range maxLevels + 10 {
		c.idempotent(fmt.Sprint(i))
	}
	n := 0
	for range c.known.Range {
		n++
	}
	if n != maxLevels {
		t.Errorf("it has %d methods", n)
	}
}

// reportedTicket records what a quota is told.
type reportedTicket struct {
	acquire.Ticket
	reports []any
}

func (c *reportedTicket) Answered(md map[string][]string, refused bool) {
	c.reports = append(c.reports, md["retry-after"], refused)
}

func TestWhatAQuotaIsTold(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		limiter, err := quota.New("vendor", quota.Config{})
		if err != nil {
			t.Fatal(err)
		}
		limited, _ := groupOf(t, func(c *failover.Config) { c.Quotas = []*quota.Limiter{limiter} })
		unlimited, _ := groupOf(t)
		told := func(g *failover.Group, err error, changes ...attemptChange) []any {
			ticket := new(reportedTicket)
			a := attemptIn(g, changes...)
			a.Context = context.WithValue(a.Context, limits.TicketKey{}, acquire.Ticket(ticket))
			a.call.reportToQuotas(a, err)
			return ticket.reports
		}
		exhausted, lost := failure(codes.ResourceExhausted), failure(codes.Unavailable)
		return []rule{
			{"a success", told(limited, nil), "[[] false]"},
			{"nothing without a quota", told(unlimited, nil), "[]"},
			{"nothing without a response", list(told(limited, lost), told(limited, lost, trailerOf())), "[[] []]"},
			{"a status", told(limited, lost, seen(seenStatus)), "[[] false]"},
			{"headers without the handler", told(limited, lost, func(a *attempt) { a.header = metadata.Pairs("a", "") }), "[[] false]"},
			{"a refusal with its pushback", told(limited, exhausted, trailerOf(pushbackKey, "1500")), "[[1.500] true]"},
			{"no other pushback", list(told(limited, exhausted, trailerOf(pushbackKey, "0")), told(limited, lost, trailerOf(pushbackKey, "1500"))), "[[[] true] [[] false]]"},
			{"a response that is too large is no refusal", told(limited, exhausted, seen(seenHeaders)), "[[] false]"},
		}
	})
}
