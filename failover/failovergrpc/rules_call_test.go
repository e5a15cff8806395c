package failovergrpc

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// callKinds make a unary call or a stream, and return its error.
var callKinds = map[string]func(context.Context, grpc.ClientConnInterface, ...grpc.CallOption) error{
	"unary": func(ctx context.Context, cc grpc.ClientConnInterface, opts ...grpc.CallOption) error {
		return cc.Invoke(ctx, anyMethod, new(wrapperspb.StringValue), new(wrapperspb.Int32Value), opts...)
	},
	"stream": func(ctx context.Context, cc grpc.ClientConnInterface, opts ...grpc.CallOption) error {
		s, err := cc.NewStream(ctx, new(grpc.StreamDesc), anyMethod, opts...)
		if err != nil {
			return err
		}
		s.SendMsg(new(wrapperspb.StringValue))
		defer pause(0)
		return s.RecvMsg(new(wrapperspb.Int32Value))
	},
}

// watching returns options whose interceptors pass the context of each attempt to f.
func watching(f func(context.Context)) []grpc.DialOption {
	unary := func(ctx context.Context, method string, args, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		f(ctx)
		return next(ctx, method, args, reply, cc, opts...)
	}
	stream := func(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, next grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
		f(ctx)
		return next(ctx, desc, cc, method, opts...)
	}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(unary), grpc.WithChainStreamInterceptor(stream)}
}

func (l *lab) client(opts ...grpc.DialOption) *grpc.ClientConn {
	cc, err := grpc.NewClient(endpointA.URL, append(opts, noTLS, l.dialer)...)
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { cc.Close() })
	return cc
}

func methodConfigOf(fields string) grpc.DialOption {
	return grpc.WithDefaultServiceConfig(`{"methodConfig":[{"name":[{}],` + fields + `}]}`)
}

func withStandby(c *failover.Config) {
	c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: "b", URL: "passthrough:///b:1", Priority: 1})
}

func TestCallOnTheApplicationsConnection(t *testing.T) {
	for kind, call := range callKinds {
		t.Run(kind, func(t *testing.T) {
			checkRules(t, func(t *testing.T) []rule {
				timed := func(c *failover.Config) { c.Retry = retry.Policy{AttemptTimeout: 100 * ms, MaxAttempts: 1} }
				// of returns the code and the duration of a call, and how many errors the breaker has counted.
				of := func(l *lab, config grpc.DialOption, opts ...grpc.CallOption) []any {
					g, log := groupOf(t, timed, func(c *failover.Config) { c.Queue.MaxWait = -1 })
					var err error
					took := timeOf(func() { err = call(contextFor(t, time.Minute), l.client(append(DialOptions(g), config)...), opts...) })
					return list(status.Code(err), took.Round(sec), len(log.errors()))
				}
				startsLate := func() *lab {
					l := labAfter(t, dialsGive(errBroken))
					time.AfterFunc(sec/2, func() { dialsGive(nil)(l) })
					return l
				}
				plain, waits := grpc.EmptyDialOption{}, grpc.WaitForReady(true)
				limited := func(opts func(*failover.Group) []grpc.DialOption) time.Duration {
					g, _ := groupOf(t)
					cc := labAfter(t, replying(errHangs, errHangs)).client(append(opts(g), methodConfigOf(`"timeout":"2s"`))...)
					return timeOf(func() { call(WithResend(contextFor(t, time.Minute)), cc) })
				}
				bare := func(g *failover.Group) []grpc.DialOption {
					return []grpc.DialOption{grpc.WithUnaryInterceptor(UnaryClientInterceptor(g)), grpc.WithStreamInterceptor(StreamClientInterceptor(g))}
				}
				var attempt context.Context
				g, log := groupOf(t)
				cc := labOf(t).client(append(DialOptions(g), watching(func(ctx context.Context) { attempt = ctx })...)...)
				call(t.Context(), cc)
				ended, mayRepeat, quiet := attempt.Err() != nil, attempts.Of(attempt).MayRepeat(), log.logged("cannot fail over")
				g.Update(with(&failover.Config{Endpoints: []failover.Endpoint{endpointA}}, withStandby).Endpoints)
				call(t.Context(), cc)
				several, atStart := groupOf(t, withStandby)
				DialOptions(several)
				return []rule{
					{"without WaitForReady it fails at once", of(startsLate(), plain), list(codes.Unavailable, "0s", 1)},
					{"with it the timeout excludes the wait", of(startsLate(), plain, waits), list(codes.OK, sec, 0)},
					{"the service config may ask for that", of(startsLate(), methodConfigOf(`"waitForReady":true`))[:2], list(codes.OK, sec)},
					{"the config's timeout limits the whole call", list(limited(DialOptions), limited(bare)), list(2*sec, 2*sec)},
					{"its context ends with it", ended, true},
					{"the group knows that it is not repeatable", mayRepeat, false},
					{"a second endpoint is logged when it appears", list(quiet, log.logged("cannot fail over"), atStart.logged("cannot fail over")), list(0, 1, 1)},
					{"a nil group is accepted at first", len(DialOptions(nil)), 4},
				}
			})
		})
	}
}

func TestCallOnAConn(t *testing.T) {
	for kind, call := range callKinds {
		t.Run(kind, func(t *testing.T) {
			checkRules(t, func(t *testing.T) []rule {
				// outcome returns the code and the duration of a call that has 3 s.
				outcome := func(cc grpc.ClientConnInterface) []any {
					var err error
					took := timeOf(func() { err = call(retry.WithMaxAttempts(contextFor(t, 3*sec), 1), cc) })
					return list(status.Code(err), took)
				}
				var attempt context.Context
				watched := labOf(t, watching(func(ctx context.Context) { attempt = ctx })...)
				call(t.Context(), watched)
				ended, mayRepeat := attempt.Err() != nil, attempts.Of(attempt).MayRepeat()
				resumed := 0
				redirected := labOf(t)
				redirected.Connect()
				call(t.Context(), redirected.client(append(redirected.DialOptions(), watching(func(context.Context) { resumed++ })...)...))
				closesSoon := func(l *lab) { time.AfterFunc(sec, func() { l.Close() }) }
				unusable := labOf(t)
				unusable.group.Update([]failover.Endpoint{{Name: "a", URL: "http://a"}})
				_, isTargetError := errors.AsType[*TargetError](call(t.Context(), unusable))
				var header metadata.MD
				call(t.Context(), labAfter(t, replying(nil)), grpc.Header(&header), grpc.OnFinish(func(error) {}))
				return []rule{
					{"the default options apply", outcome(with(labOf(t, grpc.WithDefaultCallOptions(grpc.WaitForReady(true))), dialsGive(errBroken))), list(codes.DeadlineExceeded, 3*sec)},
					{"so does the service config", outcome(with(labOf(t, methodConfigOf(`"timeout":"2s"`)), replying(errHangs))), list(codes.DeadlineExceeded, 2*sec)},
					{"its context ends with it", ended, true},
					{"the group knows that it is not repeatable", mayRepeat, false},
					{"a redirected client's later interceptors run", list(resumed, redirected.calls.Load()), list(1, 1)},
					{"Close ends it", outcome(labAfter(t, replying(errHangs), closesSoon)), list(codes.Canceled, sec)},
					{"it fails after Close", outcome(labAfter(t, closed)), list(codes.Canceled, "0s")},
					{"it reports a wrong target", isTargetError, true},
					{"the caller gets the headers", header.Get("content-type"), "[application/grpc]"},
				}
			})
		})
	}
}

func TestAttemptsOfAUnaryCall(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// run makes a call whose attempts send runs in place of gRPC, and returns the reply.
		run := func(ctx context.Context, config func(*failover.Config), send func(n int, a *attempt, reply *wrapperspb.StringValue) error) []any {
			g, _ := groupOf(t, config)
			reply, started := new(wrapperspb.StringValue), make(chan struct{}, 9)
			u := unaryCall{call: Options{}.newCall(ctx, g, anyMethod, nil), reply: reply}
			u.invoker = func(a *attempt, _ failover.Endpoint, _ string, _, reply any, _ []grpc.CallOption) error {
				started <- struct{}{}
				return send(len(started), a, reply.(*wrapperspb.StringValue))
			}
			err := u.run()
			return list(status.Code(err), reply.GetValue(), len(started))
		}
		plain := func(*failover.Config) {}
		internal := func(c *failover.Config) { c.Endpoints[0].Internal = true }
		hedged := func(c *failover.Config) { withStandby(c); c.Retry.Hedge = &retry.Hedge{Delay: sec} }
		breaksOnce := func(n int, a *attempt, reply *wrapperspb.StringValue) error {
			if reply.Value += fmt.Sprint(n); n > 1 {
				return nil
			}
			seen(seenSent | seenMessage)(a)
			return failure(codes.Unavailable)
		}
		slowOnce := func(n int, a *attempt, reply *wrapperspb.StringValue) error {
			if n > 1 {
				return nil
			}
			reply.Value = "slow"
			select {
			case <-a.Done():
				return failure(codes.Canceled)
			case <-time.After(5 * sec):
				return nil
			}
		}
		numbered := func(n int, a *attempt, reply *wrapperspb.StringValue) error {
			if n == 1 {
				return failure(codes.Unavailable)
			}
			md, _ := metadata.FromOutgoingContext(a)
			reply.Value = fmt.Sprint(md.Get(retrygrpc.PreviousAttempts))
			return nil
		}
		waited := func(internal bool, err error) time.Duration {
			g, _ := groupOf(t)
			report := attempts.NewWaitReport(t.Context())
			u := unaryCall{call: Options{}.newCall(t.Context(), g, anyMethod, nil)}
			u.invoker = func(a *attempt, _ failover.Endpoint, _ string, _, _ any, _ []grpc.CallOption) error {
				a.trailer = metadata.Pairs("murmuration-waited", "1000")
				return err
			}
			u.attempt(report, failover.Endpoint{Internal: internal})
			return report.DownstreamTime()
		}
		resendable := WithResend(t.Context())
		l := labAfter(t, replying(nil, errHangs))
		callKinds["unary"](t.Context(), l)
		hangs := func(l *lab) { callKinds["unary"](retry.WithAttemptTimeout(t.Context(), sec), l) }
		may := func(resend bool) bool {
			return (&call{ctx: t.Context(), method: anyMethod, resend: func(string) bool { return resend }}).MayRepeat()
		}
		return []rule{
			{"a partial reply is cleared for a retry", run(resendable, plain, breaksOnce), list(codes.OK, "2", 2)},
			{"it stays if there is none", run(t.Context(), plain, breaksOnce), list(codes.Unavailable, "1", 1)},
			{"the reply of a hedge replaces the caller's", run(resendable, hedged, slowOnce), list(codes.OK, "", 2)},
			{"other attempts write to the caller's", run(resendable, hedged, func(_ int, a *attempt, reply *wrapperspb.StringValue) error {
				reply.Value = fmt.Sprint("own reply: ", a.reply != nil)
				return nil
			}), list(codes.OK, "own reply: false", 1)},
			{"only a repeatable call is hedged", run(t.Context(), hedged, slowOnce), list(codes.OK, "slow", 1)},
			{"only an internal endpoint learns of earlier attempts", list(run(t.Context(), internal, numbered)[1], run(t.Context(), plain, numbered)[1]), "[[1] []]"},
			{"only its successes report a downstream time", list(waited(true, nil), waited(false, nil), waited(true, errBroken)), "[1s 0s 0s]"},
			{"a timeout on a link that has worked replaces it", replacedBy(l, hangs), true},
			{"Resend decides for each method", list(may(false), may(true)), list(false, true)},
		}
	})
}

func TestWhatTheGroupKnowsOfAStream(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		one := func(s script, settings ...streamSetting) *streamRun { return runStream(t, []script{s}, settings...) }
		receives := func(r *streamRun) { r.RecvMsg(nil); pause(0) }
		held := func(r *streamRun) []any {
			o := r.latest()
			return list(o.inFlight.Load() != nil, o.Err() != nil)
		}
		timed := func(s *streamSetup) {
			s.config = append(s.config, withStandby, func(c *failover.Config) { c.Endpoints[1].Priority, c.Retry.AttemptTimeout = 0, time.Minute })
		}
		dies := script{silent: true, end: failure(codes.Unavailable)}
		inBackoff := with(runStream(t, []script{dies, {openErr: dies.end}}), lingers)
		left := func(s script) time.Duration {
			began := clock.Now()
			return with(one(s, func(s *streamSetup) { s.ctx = contextFor(t, 100*ms) }), lingers).watch.Took(began, clock.Now())
		}
		return []rule{
			{"whether it is repeatable", list(attempts.Of(one(script{}).ctx).MayRepeat(), attempts.Of(one(script{}, resendable).ctx).MayRepeat()), list(false, true)},
			{"whether it is open", list(one(script{}).watch.Open.Load(), inBackoff.watch.Open.Load()), list(true, false)},
			{"its stopwatch, which interceptors do not inherit", list(attempts.Of(one(script{}).ctx).Stopwatch != nil, attempts.Of(one(script{}).latest()).Stopwatch != nil), list(true, false)},
			{"it is in flight after its response", held(with(one(script{}, timed), receives)), list(true, false)},
			{"that ends with it", held(with(one(script{}, timed), receives, lingers)), list(false, true)},
			{"a caller that leaves after the headers makes it no slower", list(left(script{silent: true, headers: true}), left(script{silent: true})), list("0s", 2*sec)},
		}
	})
}

func TestSetupOfAConn(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		problem := func(target string, opts ...grpc.DialOption) error {
			g, _ := groupOf(t, func(c *failover.Config) { c.Endpoints[0].URL = target })
			c, err := NewClient(g, opts...)
			if e, ok := errors.AsType[*TargetError](err); ok {
				return e.Err
			}
			return c.Close()
		}
		_, withoutGroup := NewClient(nil)
		// parks reports whether a failing link is parked while the cluster rejects the calls to an endpoint.
		parks := func(rejected string) bool {
			shared := upstream.NewService("svc")
			g, _ := groupOf(t, withStandby, func(c *failover.Config) { c.Cluster = clustertest.Of(shared) })
			grouptest.Advise(shared, rejected, grouptest.AllRejected)
			l := labAfter(t, inState(failing))
			l.suspect(l.link(), g)
			pause(parkInterval)
			return l.link().parked.Load()
		}
		return []rule{
			{"it needs a group", withoutGroup != nil, true},
			{"it names what is wrong with a target", list(problem("", noTLS), problem("http://a", noTLS), problem("https://a", noTLS)), list(errNoTarget, errHTTP, errHTTP)},
			{"it needs credentials", problem("a:1") != nil, true},
			{"only the shared outage of its own endpoint parks a link", list(parks("a"), parks("b")), list(true, false)},
		}
	})
}
