package recipes

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	otelapi "go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
)

// TestPageMatches checks that the recipes on the page are those that the other tests run.
func TestPageMatches(t *testing.T) {
	page, err := os.ReadFile("../../../docs/recipes.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("recipes.go")
	if err != nil {
		t.Fatal(err)
	}
	function := regexp.MustCompile(`(?ms)^func .*?^}$`)
	recipes, _, _ := strings.Cut(string(page), "\n## A database")
	shown := function.FindAllString(recipes, -1)
	if len(shown) == 0 {
		t.Error("the page shows no function")
	}
	for _, f := range shown {
		if !slices.Contains(function.FindAllString(string(source), -1), f) {
			t.Errorf("recipes.go lacks this function of the page:\n%s", f)
		}
	}
}

func respond(code int, body string) roundTripFunc {
	return func(r *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: code, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
	}
}

func TestFallback(t *testing.T) {
	const deadline = 300 * time.Millisecond
	for _, tc := range []struct {
		name   string
		server roundTripFunc
		want   string
		last   time.Duration // maximum duration of the last call
	}{
		{"healthy", respond(http.StatusOK, `["fresh"]`), "fresh", 0},
		{"503", respond(http.StatusServiceUnavailable, `["error"]`), "fallback", 0},
		{"truncated body", respond(http.StatusOK, `["fresh",`), "fallback", 0},
		{"refused", func(*http.Request) (*http.Response, error) {
			return nil, &net.OpError{Op: "dial", Err: os.ErrClosed}
		}, "fallback", deadline / 3}, // enough for a backoff, but not for a wait in the queue
		{"hung", func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		}, "fallback", deadline},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const url = "http://suggestions.test"
				group, err := failover.New("suggestions", failover.Config{Endpoints: []failover.Endpoint{{URL: url}}})
				if err != nil {
					t.Fatal(err)
				}
				defer group.Close()
				client := &http.Client{Transport: failoverhttp.NewTransport(group, tc.server)}
				var took time.Duration
				for i := range 30 {
					start := time.Now()
					got := suggestions(t.Context(), client, url, []string{"fallback"})
					if took = time.Since(start); !slices.Equal(got, []string{tc.want}) || took > deadline {
						t.Fatalf("call %d returned %q after %v", i, got, took)
					}
				}
				if took > tc.last {
					t.Errorf("the last call took %v, want at most %v", took, tc.last)
				}
			})
		})
	}
}

// record installs a global tracer provider and a propagator, as the page expects of a program.
func record(t *testing.T) (*tracetest.SpanRecorder, *otel.Telemetry) {
	t.Helper()
	spans := tracetest.NewSpanRecorder()
	otelapi.SetTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	otelapi.SetTextMapPropagator(propagation.TraceContext{})
	telemetry, err := otel.New(otel.WithDescriptiveSpanNames())
	if err != nil {
		t.Fatal(err)
	}
	return spans, telemetry
}

// wantRetriedCall checks that the spans are those of one call with two attempts, each of which has
// a client span and a server span below it.
func wantRetriedCall(t *testing.T, spans []sdktrace.ReadOnlySpan) {
	t.Helper()
	var tree func(parent trace.SpanID) string
	tree = func(parent trace.SpanID) string {
		var children []string
		for _, s := range spans {
			if s.Parent().SpanID() != parent {
				continue
			}
			name, _, _ := strings.Cut(s.Name(), "/") // without the address of the test server
			if s.SpanKind() != trace.SpanKindInternal {
				name = s.SpanKind().String()
			}
			children = append(children, name+"("+tree(s.SpanContext().SpanID())+")")
		}
		return strings.Join(children, " ")
	}
	const attempt = "attempt payments(client(server()))"
	if got, want := tree(trace.SpanID{}), "call payments("+attempt+" "+attempt+")"; got != want {
		t.Errorf("the trace is %s, want %s", got, want)
	}
}

func TestTracedHTTP(t *testing.T) {
	spans, telemetry := record(t)
	var requests atomic.Int32
	server := httptest.NewServer(otelhttp.NewHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = io.WriteString(w, "[]")
	}), "payments"))
	defer server.Close()
	group, err := tracedGroup(telemetry, server.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer group.Close()
	if err := getJSON(t.Context(), tracedClient(telemetry, group), "http://payments/", new([]string)); err != nil {
		t.Fatal(err)
	}
	server.Close() // waits for the handlers, and so for their spans
	wantRetriedCall(t, spans.Ended())
	if !slices.ContainsFunc(spans.Ended(), func(s sdktrace.ReadOnlySpan) bool {
		return s.SpanKind() == trace.SpanKindClient && slices.Contains(s.Attributes(), attribute.Int("http.request.resend_count", 1))
	}) {
		t.Error("no client span has http.request.resend_count")
	}
}

// TestClientSpansOfFailedAttempts checks what the real otelhttp transport records for a call that
// gets a 503, then times out, and then succeeds. The client span of the 503 must not include the
// backoff, and that of the timeout must report a deadline rather than a cancellation.
func TestClientSpansOfFailedAttempts(t *testing.T) {
	spans, telemetry := record(t)
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch requests.Add(1) {
		case 1:
			http.Error(w, "restarting", http.StatusServiceUnavailable) // otelhttp ends a span with its body
		case 2:
			<-r.Context().Done()
		default:
			_, _ = io.WriteString(w, "[]")
		}
	}))
	defer server.Close()
	clientSpans := func() []sdktrace.ReadOnlySpan {
		return slices.DeleteFunc(spans.Ended(), func(s sdktrace.ReadOnlySpan) bool { return s.SpanKind() != trace.SpanKindClient })
	}
	var endedAtBackoff []int // the number of client spans that had ended as each backoff began
	config := failover.Config{
		Endpoints: []failover.Endpoint{{URL: server.URL}},
		Retry:     retry.Policy{AttemptTimeout: time.Second},
	}
	config.Retry.Hooks.Wait = func(context.Context, retry.Attempt, error, time.Duration) {
		endedAtBackoff = append(endedAtBackoff, len(clientSpans()))
	}
	telemetry.Instrument(&config)
	group, err := failover.New("payments", config)
	if err != nil {
		t.Fatal(err)
	}
	defer group.Close()
	if err := getJSON(t.Context(), tracedClient(telemetry, group), "http://payments/", new([]string)); err != nil {
		t.Fatal(err)
	}

	if want := []int{1, 2}; !slices.Equal(endedAtBackoff, want) {
		t.Errorf("%v client spans had ended when the backoffs began, want %v", endedAtBackoff, want)
	}
	got := clientSpans()
	if len(got) != 3 {
		t.Fatalf("got %d client spans, want 3", len(got))
	}
	if attrs := got[0].Attributes(); !slices.Contains(attrs, attribute.Int("http.response.status_code", http.StatusServiceUnavailable)) {
		t.Errorf("the first client span has %v, want status 503", attrs)
	}
	if text := got[1].Status().Description; !strings.Contains(text, context.DeadlineExceeded.Error()) {
		t.Errorf("the client span of the timeout has the status %q, want a deadline", text)
	}
}

func TestTracedGRPC(t *testing.T) {
	spans, telemetry := record(t)
	var requests atomic.Int32
	server := grpc.NewServer(grpc.StatsHandler(otelgrpc.NewServerHandler()),
		grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			if requests.Add(1) == 1 {
				return nil, status.Error(codes.Unavailable, "restarting")
			}
			return next(ctx, req)
		}))
	healthpb.RegisterHealthServer(server, health.NewServer())
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = server.Serve(listener) }()
	defer server.Stop()
	group, err := tracedGroup(telemetry, listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer group.Close()
	conn, err := tracedConn(group, insecure.NewCredentials())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.Resend = func(method string) bool { return method == healthpb.Health_Check_FullMethodName } // a read
	if _, err := healthpb.NewHealthClient(conn).Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
		t.Fatal(err)
	}
	server.GracefulStop() // waits for the handlers, and so for their spans
	wantRetriedCall(t, spans.Ended())
}
