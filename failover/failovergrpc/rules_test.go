package failovergrpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// The tests in the files rules_*_test.go check one rule in each row, in virtual time and without sockets.

const (
	ms  = time.Millisecond
	sec = time.Second

	anyMethod = "/test.Service/Method"

	idle       = connectivity.Idle
	connecting = connectivity.Connecting
	ready      = connectivity.Ready
	failing    = connectivity.TransientFailure
	shutDown   = connectivity.Shutdown
)

var (
	errBroken = errors.New("broken")
	noTLS     = grpc.WithTransportCredentials(insecure.NewCredentials())
)

// rule is a named case of a specification.
type rule struct {
	name      string
	got, want any
}

// checkRules evaluates rules in virtual time. It compares the printed forms of the values.
func checkRules(t *testing.T, rules func(*testing.T) []rule) {
	t.Helper()
	virtualtime.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // Timers and dials end meanwhile.
		for _, r := range rules(t) {
			if got, want := fmt.Sprint(printable(r.got)), fmt.Sprint(printable(r.want)); got != want {
				t.Errorf("%s: got %q, want %q", r.name, got, want)
			}
		}
	})
}

// printable replaces metadata by plain maps, because gRPC redacts it in print.
func printable(value any) any {
	switch v := value.(type) {
	case metadata.MD:
		return map[string][]string(v)
	case []any:
		var all []any
		for _, element := range v {
			all = append(all, printable(element))
		}
		return all
	default:
		return value
	}
}

// list makes one value of several results.
func list(values ...any) []any { return values }

// with returns v after the given changes.
func with[T any](v T, changes ...func(T)) T {
	for _, change := range changes {
		change(v)
	}
	return v
}

func timeOf(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func pause(d time.Duration) {
	synctest.Sleep(d)
}

// expiredBy returns a context whose deadline has passed.
func expiredBy(cause error) context.Context {
	ctx, cancel := context.WithTimeoutCause(context.Background(), 0, cause)
	cancel()
	return ctx
}

func cancelledBy(cause error) context.Context {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(cause)
	return ctx
}

func contextFor(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func failure(code codes.Code) error { return status.Error(code, "failed") }

// journal collects what a group logs, and the errors that its breakers count.
type journal struct {
	mu      sync.Mutex
	log     strings.Builder
	counted []string
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.log.Write(p)
}

func (j *journal) logged(text string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.log.String(), text)
}

func (j *journal) classify(err error) breaker.Outcome {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.counted = append(j.counted, marksOf(err))
	}
	return breaker.OutcomeDefault
}

func (j *journal) errors() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.counted
}

var endpointA = failover.Endpoint{Name: "a", URL: "passthrough:///a:1"}

func groupOf(t *testing.T, changes ...func(*failover.Config)) (*failover.Group, *journal) {
	j := new(journal)
	c := &failover.Config{Endpoints: []failover.Endpoint{endpointA}, Logger: slog.New(slog.NewTextHandler(j, nil))}
	c.Breaker.Classify = j.classify
	g, err := failover.New("svc", *with(c, changes...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	return g, j
}

// marksOf describes how the retry loop and the breaker see an error.
func marksOf(err error) string {
	words := []string{status.Code(err).String()}
	if attempts.NotSent(err) {
		return words[0] + " unsent"
	}
	mark := reflect.ValueOf(attempts.MarkOf(err))
	for i := range mark.NumField() {
		if !mark.Field(i).IsZero() {
			words = append(words, "+"+mark.Type().Field(i).Name)
		}
	}
	if attempts.IsNeutral(err) {
		words = append(words, "neutral")
	}
	r := attempts.Classify(context.Background(), err, false, nil)
	switch {
	case attempts.RefusesRetries(err):
		words = append(words, "refused")
	case !r.Repeat:
		words = append(words, "final")
	case r.Pause > 0:
		words = append(words, "after "+r.Pause.String())
	}
	return strings.Join(words, " ")
}

// lab is a Conn to the endpoint a, whose server runs in memory.
type lab struct {
	*Conn
	t      *testing.T
	log    *journal
	dialer grpc.DialOption

	mu      sync.Mutex
	dialErr error    // errHangs makes dials hang
	dialed  []string // the addresses
	replies []error  // of the server, in turn; after them it returns SERVING
	calls   atomic.Int32
}

var errHangs = errors.New("hangs")

func labOf(t *testing.T, opts ...grpc.DialOption) *lab {
	l := &lab{t: t}
	listener := bufconn.Listen(1 << 10)
	server := grpc.NewServer(grpc.UnknownServiceHandler(l.serve), grpc.ReadBufferSize(0), grpc.WriteBufferSize(0))
	go server.Serve(nettest.PipeDeadlines(listener))
	t.Cleanup(server.Stop)
	l.dialer = grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		l.mu.Lock()
		err := l.dialErr
		l.dialed = append(l.dialed, addr)
		l.mu.Unlock()
		if err == errHangs {
			<-ctx.Done()
		}
		if err != nil {
			return nil, err
		}
		return listener.DialContext(ctx)
	})
	var g *failover.Group
	g, l.log = groupOf(t)
	var err error
	if l.Conn, err = NewClient(g, append(opts, noTLS, l.dialer, grpc.WithReadBufferSize(0), grpc.WithWriteBufferSize(0))...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func (l *lab) serve(_ any, s grpc.ServerStream) error {
	l.calls.Add(1)
	l.mu.Lock()
	var err error
	if len(l.replies) > 0 {
		err, l.replies = l.replies[0], l.replies[1:]
	}
	l.mu.Unlock()
	switch err {
	case nil:
		return s.SendMsg(wrapperspb.Int32(healthServing))
	case errNotServing:
		time.Sleep(ms) // gRPC uses a new connection just before it reports it as ready.
		return s.SendMsg(wrapperspb.Int32(0))
	case errHangs:
		<-s.Context().Done()
		time.Sleep(ms) // The client's timeout comes first.
	}
	return err
}

// link returns the current link of the endpoint.
func (l *lab) link() *link {
	return l.links.load()[linkKey{name: endpointA.Name, target: endpointA.URL}]
}

func (l *lab) dials() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dialed
}

type labStep = func(*lab)

func dialsGive(err error) labStep {
	return func(l *lab) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.dialErr = err
	}
}

func replying(replies ...error) labStep {
	return func(l *lab) {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.replies = replies
	}
}

// inState brings an idle link into a state.
func inState(state connectivity.State) labStep {
	return func(l *lab) {
		dialsGive(map[connectivity.State]error{connecting: errHangs, failing: errBroken}[state])(l)
		if state != idle {
			l.Connect()
		}
		synctest.Wait()
	}
}

func later(d time.Duration) labStep { return func(*lab) { pause(d) } }

func labAfter(t *testing.T, steps ...labStep) *lab { return with(labOf(t), steps...) }

type attemptChange = func(*attempt)

// attemptIn returns an attempt of a call that is not repeatable. gRPC has not seen it yet.
func attemptIn(g *failover.Group, changes ...attemptChange) *attempt {
	c := &call{ctx: context.Background(), group: g, method: anyMethod}
	return with(&attempt{Context: c.ctx, call: c, group: g, endpoint: "a", trailer: noStream}, changes...)
}

func seen(events uint32) attemptChange {
	return func(a *attempt) {
		a.seen.Or(seenHandler | events)
		if events&^seenWaits != 0 && !a.madeStream() {
			a.trailer = nil
		}
	}
}

func trailerOf(pairs ...string) attemptChange {
	return func(a *attempt) { a.trailer = metadata.Pairs(pairs...) }
}

func repeatable(a *attempt) { a.call.ctx = WithResend(a.call.ctx) }
func asProbe(a *attempt)    { a.probe = true }
func timedOut(a *attempt)   { a.Context = expiredBy(attempts.ErrTimeout) }
func waiting(a *attempt)    { a.call.wait = waitUntilReady }

// callEnds ends the context of the call, and so that of the attempt.
func callEnds(ctx context.Context) attemptChange {
	return func(a *attempt) { a.Context, a.call.ctx = ctx, ctx }
}
