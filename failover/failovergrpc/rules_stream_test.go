package failovergrpc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// script says what a server does with one stream. The zero value sends one message, and ends well.
type script struct {
	openErr  error
	sendErr  error
	headers  bool          // it sends headers at once
	silent   bool          // it sends no message
	endAfter time.Duration // the default is 1 s
	end      error
	trailer  metadata.MD
	unseen   bool // an interceptor has made the stream, so that neither its events nor its end are reported
}

// scriptedStream stands in for a stream of gRPC.
type scriptedStream struct {
	script
	run       *streamRun
	o         *streamAttempt
	done      chan struct{}
	delivered bool
}

func (s *scriptedStream) SendMsg(m any) error {
	if s.sendErr != nil {
		return s.sendErr
	}
	s.run.note(fmt.Sprint(m))
	if !s.unseen {
		s.o.seen.Or(seenSent)
	}
	return nil
}

func (s *scriptedStream) RecvMsg(any) error {
	if !s.silent && !s.delivered {
		s.delivered = true
		return nil
	}
	<-s.done
	if s.end == nil {
		return io.EOF
	}
	return s.end
}

func (s *scriptedStream) Header() (metadata.MD, error) {
	if s.headers {
		return metadata.Pairs("h", "1"), nil
	}
	<-s.done
	return nil, nil
}

func (s *scriptedStream) CloseSend() error         { s.run.note("close"); return nil }
func (s *scriptedStream) Trailer() metadata.MD     { return s.trailer }
func (s *scriptedStream) Context() context.Context { return s.o }

// streamRun is a call whose attempts follow scripts. The last script repeats.
type streamRun struct {
	*stream
	startErr error
	log      *journal

	eventsMu sync.Mutex
	events   []string // "open", the messages, "close", the code for OnFinish, and "released"
}

func (r *streamRun) note(event string) {
	r.eventsMu.Lock()
	defer r.eventsMu.Unlock()
	r.events = append(r.events, event)
}

// history waits until the call has settled, and returns its events.
func (r *streamRun) history() string {
	pause(time.Minute)
	r.eventsMu.Lock()
	defer r.eventsMu.Unlock()
	return strings.Join(r.events, " ")
}

// streamSetup describes the call of a streamRun.
type streamSetup struct {
	ctx    context.Context
	desc   grpc.StreamDesc
	config []func(*failover.Config)
}

type streamSetting = func(*streamSetup)

func resendable(s *streamSetup)    { s.ctx = WithResend(s.ctx) }
func clientStreams(s *streamSetup) { s.desc.ClientStreams = true }

func runStream(t *testing.T, scripts []script, settings ...streamSetting) *streamRun {
	setup := with(&streamSetup{ctx: t.Context()}, settings...)
	g, log := groupOf(t, setup.config...)
	r := &streamRun{log: log}
	finished := grpc.OnFinish(func(err error) { r.note(status.Code(err).String()) })
	c := Options{}.newCall(setup.ctx, g, anyMethod, []grpc.CallOption{finished})
	r.stream = newStream(c, &setup.desc, func(o *streamAttempt, _ failover.Endpoint, _ []grpc.CallOption) (grpc.ClientStream, error) {
		r.note("open")
		s := &scriptedStream{script: scripts[0], run: r, o: o, done: make(chan struct{})}
		scripts = scripts[min(1, len(scripts)-1):]
		if !s.unseen {
			o.seen.Or(seenHandler)
		}
		if s.openErr != nil {
			return nil, s.openErr
		}
		o.seen.Or(seenOpened)
		if o.trailer = s.trailer; s.headers && !s.unseen {
			o.seen.Or(seenHeaders)
			o.headers <- struct{}{}
		}
		go s.endInTime()
		return s, nil
	})
	r.release = func() { r.note("released") }
	_, r.startErr = r.start()
	return r
}

func (s *scriptedStream) endInTime() {
	if s.endAfter == 0 {
		s.endAfter = sec
	}
	select {
	case <-time.After(s.endAfter):
		if !s.unseen {
			s.o.seen.Or(seenStatus)
		}
	case <-s.o.Done():
		s.end = status.FromContextError(s.o.Err()).Err()
	}
	if !s.unseen {
		s.o.ended(s.end)
	}
	close(s.done)
}

// These are the steps of an application.
func sends(r *streamRun)      { r.SendMsg("request") }
func closesSend(r *streamRun) { r.CloseSend() }
func lingers(*streamRun)      { pause(2 * sec) }

func receivesAll(r *streamRun) {
	for r.RecvMsg(nil) == nil {
	}
}

func TestWhenAStreamIsOpenedAgain(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		type steps = []func(*streamRun)
		dies := script{silent: true, end: failure(codes.Unavailable)}
		after := func(first script, app steps, settings ...streamSetting) string {
			return with(runStream(t, []script{first, {}}, settings...), append(app, receivesAll)...).history()
		}
		changed := func(change func(*script)) script { return *with(new(dies), change) }
		headers := changed(func(s *script) { s.headers, s.endAfter = true, ms })
		unseen := func(s script) script { s.unseen = true; return s }
		sendFails := func(err error) script { return changed(func(s *script) { s.sendErr = err }) }
		inBackoff := func(*streamRun) { pause(sec) }
		replayFails := func(err error) string {
			return with(runStream(t, []script{dies, {sendErr: err}}, resendable), sends, receivesAll).history()
		}
		return []rule{
			{"not if it works", after(script{}, steps{sends, closesSend}), "open request close OK released"},
			{"not if it ends without a message", after(script{silent: true}, nil), "open OK released"},
			{"after a failed opening", after(script{openErr: failure(codes.Unavailable)}, steps{sends}), "open open request OK released"},
			{"if it dies unused", after(dies, nil), "open open OK released"},
			{"a stream of requests has started its handler", after(dies, nil, clientStreams), "open Unavailable released"},
			{"so it must be repeatable", after(dies, nil, clientStreams, resendable), "open open OK released"},
			{"unless its opening has failed", after(script{openErr: failure(codes.Unavailable)}, nil, clientStreams), "open open OK released"},
			{"a later request goes to the new one", after(dies, steps{lingers, sends, closesSend}), "open open request close OK released"},
			{"so does one that gRPC has not sent", after(sendFails(io.EOF), steps{sends}), "open open request OK released"},
			{"not after another error in sending", after(sendFails(errBroken), steps{sends}, resendable), "open Unavailable released"},
			{"not after a request", after(dies, steps{sends}), "open request Unavailable released"},
			{"not after CloseSend", after(dies, steps{closesSend}, resendable), "open close Unavailable released"},
			{"not after Context", after(dies, steps{func(r *streamRun) { r.Context() }}), "open Unavailable released"},
			{"not after headers", list(after(headers, nil), after(unseen(headers), nil)), "[open Unavailable released open Unavailable released]"},
			{"an interceptor's stream may have none", after(unseen(dies), nil), "open open OK released"},
			{"not after a message", after(script{end: dies.end}, nil), "open Unavailable released"},
			{"a repeatable request is replayed", after(dies, steps{sends}, resendable), "open request open request OK released"},
			{"so is its CloseSend", after(dies, steps{sends, closesSend}, resendable), "open request close open request close OK released"},
			{"that may come during the backoff", after(dies, steps{sends, inBackoff, closesSend}, resendable), "open request open request close OK released"},
			{"a stream of requests is not", after(dies, steps{sends}, resendable, clientStreams), "open request Unavailable released"},
			{"a replay may fail", replayFails(failure(codes.Internal)), "open request open Internal released"},
			{"io.EOF leaves the result to RecvMsg", replayFails(io.EOF), "open request open OK released"},
		}
	})
}

func TestWhatAStreamReturns(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		denied := script{silent: true, end: failure(codes.PermissionDenied), trailer: metadata.Pairs("t", "1", retrygrpc.Because, "db")}
		dies := script{silent: true, end: failure(codes.Unavailable)}
		one := func(s script, settings ...streamSetting) *streamRun { return runStream(t, []script{s}, settings...) }
		header := func(r *streamRun) []any { return list(r.Header()) }
		lastErr := func(r *streamRun) (err error) {
			for err == nil {
				err = r.RecvMsg(nil)
			}
			return err
		}
		neverReopens := func() *streamRun { return with(runStream(t, []script{dies, {openErr: denied.end}}), lingers) }
		within := func(d time.Duration) streamSetting { return func(s *streamSetup) { s.ctx = contextFor(t, d) } }
		inHook := func(f func()) streamSetting {
			return func(s *streamSetup) {
				s.config = append(s.config, func(c *failover.Config) { c.Retry.Retryable = func(error) bool { f(); return true } })
			}
		}
		panicOf := func(f func()) (text string) {
			defer func() { text, _, _ = strings.Cut(fmt.Sprint(recover()), "\n") }()
			f()
			return ""
		}
		return []rule{
			{"the error of its opening", status.Code(one(script{openErr: denied.end}).startErr), codes.PermissionDenied},
			{"io.EOF at its end", list(lastErr(one(script{})), lastErr(with(one(script{silent: true}), lingers))), list(io.EOF, io.EOF)},
			{"the endpoint with a late error", lastErr(one(script{end: dies.end})).(*StatusError).Endpoint, "a"},
			{"a late deadline as a context error", errors.Is(lastErr(one(script{}, within(ms))), context.DeadlineExceeded), true},
			{"so it does with the server's", errors.Is(lastErr(one(script{end: failure(codes.DeadlineExceeded)})), context.DeadlineExceeded), true},
			{"the headers of the next stream", header(runStream(t, []script{dies, {headers: true}})), "[map[h:[1]] <nil>]"},
			{"none if there are none", list(header(one(denied)), header(one(script{silent: true})), header(neverReopens())), "[[map[] <nil>] [map[] <nil>] [map[] <nil>]]"},
			{"those of a stream that has failed", header(with(one(script{headers: true, silent: true, endAfter: ms, end: dies.end}), lingers)), "[map[h:[1]] <nil>]"},
			{"the trailer without the cause", with(one(denied), receivesAll).Trailer(), "map[t:[1]]"},
			{"no trailer of an earlier attempt", with(runStream(t, []script{{silent: true, end: dies.end, trailer: denied.trailer}, {openErr: denied.end}}), receivesAll).Trailer(), "map[]"},
			{"io.EOF for a message after a failure", with(one(denied, clientStreams), lingers).SendMsg(""), io.EOF},
			{"no error for the only request", with(one(denied), lingers).SendMsg(""), nil},
			{"a context and CloseSend without a stream", list(neverReopens().Context() != nil, neverReopens().CloseSend()), list(true, nil)},
			{"the panic of a hook", panicOf(func() { receivesAll(one(dies, inHook(func() { panic("hook") }))) }), "hook"},
			{"an error if a hook ends its goroutine", status.Code(lastErr(one(dies, inHook(runtime.Goexit)))), codes.Internal},
			{"a call ends without RecvMsg", list(one(script{silent: true}).history(), one(denied).history()), "[open OK released open PermissionDenied released]"},
			{"that of an interceptor's stream ends with its context", one(script{silent: true, unseen: true}, within(ms)).history(), "open DeadlineExceeded released"},
			{"it ends with RecvMsg too", list(with(one(script{unseen: true}), receivesAll).history(), with(one(script{unseen: true, end: dies.end}), receivesAll).history()), "[open OK released open Unavailable released]"},
		}
	})
}

func TestHowTheEndOfAStreamCounts(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		counted := func(s script, settings ...streamSetting) []string {
			r := with(runStream(t, []script{s}, settings...), sends, receivesAll)
			r.history()
			return r.log.errors()
		}
		lost := failure(codes.Unavailable)
		internal := func(s *streamSetup) {
			s.config = append(s.config, func(c *failover.Config) { c.Endpoints[0].Internal = true })
		}
		within := func(d time.Duration) streamSetting { return func(s *streamSetup) { s.ctx = contextFor(t, d) } }
		below := metadata.Pairs(faultKey, "below")
		inbound := func(s script, settings ...streamSetting) bool {
			var request *attempts.Request
			counted(s, append(settings, func(s *streamSetup) {
				s.ctx = attempts.Serve(s.ctx, 0, false)
				request = attempts.Of(s.ctx).Request()
			})...)
			failed, _ := request.End()
			return len(failed) > 0
		}
		// latency returns what the stopwatch shows after the steps of the application.
		latency := func(s script, steps ...func(*streamRun)) time.Duration {
			began := clock.Now()
			return with(runStream(t, []script{s}), steps...).watch.Took(began, clock.Now())
		}
		slow := script{silent: true, endAfter: time.Minute}
		receives := func(r *streamRun) { r.RecvMsg(nil) }
		responded := func(s script, steps ...func(*streamRun)) bool {
			return with(runStream(t, []script{s}), steps...).latest().hasResponse()
		}
		idleAfterHeaders := script{headers: true, silent: true, endAfter: time.Minute}
		after := func(d time.Duration) func(*streamRun) { return func(*streamRun) { pause(d) } }
		const cut = "[Unavailable +Watch +LostConnAt]"
		return []rule{
			{"a proper end does not", counted(script{}), "[]"},
			{"a failure after a message is a cut", counted(script{end: lost}), cut},
			{"so is one long after the headers", counted(script{headers: true, silent: true, end: lost}), cut},
			{"one soon after them is the response", counted(script{headers: true, silent: true, end: lost, endAfter: ms}), "[Unavailable +Unavailable final]"},
			{"another status does not count", counted(script{end: failure(codes.NotFound)}), "[]"},
			{"nor does an end near the deadline", counted(script{end: lost}, within(sec+50*ms)), "[]"},
			{"an earlier one does", counted(script{end: lost}, within(sec+51*ms)), cut},
			{"a quota is no fault", counted(script{end: failure(codes.ResourceExhausted)}), "[ResourceExhausted +NoFault +Watch +LostConnAt]"},
			{"nor is a dependency of an internal endpoint", counted(script{end: lost, trailer: below}, internal), "[Unavailable +NoFault +Downstream +Watch +LostConnAt]"},
			{"other endpoints cannot claim that", list(counted(script{end: lost, trailer: below}), counted(script{end: lost}, internal)), list(cut, cut)},
			{"a cut excuses the inbound request", list(inbound(script{end: lost}), inbound(script{end: failure(codes.NotFound)})), list(true, false)},
			{"the latency runs from the opening", latency(slow, lingers), 2 * sec},
			{"the application's activity restarts it", list(latency(slow, lingers, sends), latency(slow, lingers, closesSend), latency(script{endAfter: time.Minute}, lingers, receives)), "[0s 0s 0s]"},
			{"it does not after the response", latency(script{endAfter: time.Minute}, receives, lingers, sends), 2 * sec},
			{"the wait after the headers is no latency", latency(idleAfterHeaders, after(headersGrace)), "0s"},
			{"headers count after that wait", list(responded(idleAfterHeaders, after(headersGrace-1)), responded(idleAfterHeaders, after(headersGrace))), list(false, true)},
			{"they count at once if the application reads them", responded(idleAfterHeaders, func(r *streamRun) { r.Header() }), true},
		}
	})
}
