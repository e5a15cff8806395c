package rootcause

import (
	"context"
	"errors"
	"io"
	"log"
	"math"
	"net/http"
	"sync"
	"time"

	"go.opentelemetry.io/otel/propagation"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

var errOwnFault = errors.New("out of order")

func (w *world) speaksGRPC(s *service) bool { return w.grpc && !s.external }

func (p *pod) listen() {
	l := newListener()
	p.listener.Store(l)
	var stop func()
	if p.w.speaksGRPC(p.service) {
		s := grpc.NewServer(grpc.UnaryInterceptor(retrygrpc.InternalUnaryServerInterceptor))
		grpc_health_v1.RegisterHealthServer(s, healthServer{pod: p})
		go s.Serve(l)
		stop = s.Stop
	} else {
		s := &http.Server{Handler: retryhttp.Internal(p), ErrorLog: log.New(io.Discard, "", 0)}
		if p.external {
			s.Handler = p
		}
		go s.Serve(l)
		stop = func() { s.Close() }
	}
	p.stopServer = func() {
		l.Close()
		stop()
	}
}

type healthServer struct {
	grpc_health_v1.UnimplementedHealthServer
	*pod
}

// Check stands in for any unary method. Its request carries the trace. It returns the code of its failed
// call, but not the text.
func (s healthServer) Check(ctx context.Context, r *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	err := s.serve(propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{"traceparent": r.Service}))
	switch {
	case err == nil:
		return new(grpc_health_v1.HealthCheckResponse), nil
	case err == errOwnFault:
		return nil, status.Error(codes.Unavailable, "sorry")
	case ctx.Err() != nil:
		return nil, status.FromContextError(ctx.Err()).Err()
	case status.Code(err) == codes.Unknown:
		return nil, status.Error(codes.Internal, "sorry")
	default:
		return nil, status.Error(status.Code(err), "sorry")
	}
}

func (p *pod) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p.suffers(throttled) && !p.quota.take(p.rate/2) {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	err := p.serve(propagation.TraceContext{}.Extract(r.Context(), propagation.HeaderCarrier(r.Header)))
	switch {
	case err == errOwnFault:
		w.WriteHeader(http.StatusServiceUnavailable)
	case err != nil:
		w.WriteHeader(p.w.status)
	}
}

// providerQuota is a token bucket that holds the tokens of one second.
type providerQuota struct {
	mu       sync.Mutex
	tokens   float64
	filledAt time.Time
}

func (q *providerQuota) take(rate float64) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.tokens = min(q.tokens+time.Since(q.filledAt).Seconds()*rate, max(rate, 1))
	q.filledAt = time.Now()
	if q.tokens < 1 {
		return false
	}
	q.tokens--
	return true
}

// serve handles a request.
func (p *pod) serve(ctx context.Context) error {
	lag := time.Duration(-math.Log(1-p.w.chance()) * float64(p.w.lag))
	defer time.Sleep(lag)
	steps := []func(context.Context) error{p.misbehave, p.compute, p.callDependencies}
	if f := p.fault(); f != nil && f.afterCalls {
		steps = []func(context.Context) error{p.compute, p.callDependencies, p.misbehave}
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// misbehave shows the symptom that a handler has at this moment, if any.
func (p *pod) misbehave(ctx context.Context) error {
	w := p.w
	switch {
	case p.suffers(hangs):
		w.sleepUntil(p.fault().ends)
		return ctx.Err()
	case p.suffers(slow):
		return testbed.Sleep(ctx, time.Duration(w.chance()*(1.2+p.fault().severity)*float64(w.deadline)))
	case p.suffers(failing):
		if p.fault().severity <= 0.5 && w.chance() >= 0.5 {
			return nil
		}
		time.Sleep(time.Millisecond)
		return errOwnFault
	}
	return nil
}

// compute waits for the pod's only worker, and does the work of one request.
func (p *pod) compute(ctx context.Context) error {
	w := p.w
	work := p.work
	if p.suffers(overloaded) {
		work = p.workAt(1 / (0.9 - 0.4*p.fault().severity))
	}
	arrived := time.Now()
	select {
	case p.worker <- struct{}{}:
		if ctx.Err() == nil {
			time.Sleep(time.Duration((0.5 + w.chance()) * float64(work)))
		}
		<-p.worker
	case <-ctx.Done():
	}
	if time.Since(arrived) > w.deadline/10+2*work {
		w.locked(func() { w.strained[p.service] = true })
	}
	return ctx.Err()
}
