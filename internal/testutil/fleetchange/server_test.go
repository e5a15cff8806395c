package fleetchange

import (
	"context"
	"math"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

const roundTripTime = time.Millisecond

type faultKind string

const (
	refused     faultKind = "refused"
	unavailable faultKind = "503"
	hang        faultKind = "hang" // the server accepts requests, and serves them after the fault
	halfSpeed   faultKind = "half speed"
	dropped     faultKind = "dropped" // of a route: requests never reach the server
)

// A fault is a period in which a server, or one replica's route to it, misbehaves.
type fault struct {
	kind          faultKind
	begins, lasts time.Duration
}

func (f fault) ends() time.Duration { return f.begins + f.lasts }

// faultAt returns the kind of the fault at a time, or "" if there is none.
func faultAt(faults []fault, at time.Duration) faultKind {
	for _, f := range faults {
		if f.begins <= at && at < f.ends() {
			return f.kind
		}
	}
	return ""
}

// A server has a fixed number of workers behind a FIFO queue. It also works on abandoned requests.
type server struct {
	meanWork time.Duration // the work of a request varies by half of this
	faults   []fault

	mu       sync.Mutex
	random   *rand.Rand
	free     []time.Duration // when each worker has finished what is queued
	arrivals []time.Duration
}

// newServer returns a server for capacity requests per second.
func newServer(seed uint64, capacity float64, latency time.Duration, faults []fault) *server {
	workers := max(math.Round(capacity*latency.Seconds()), 1)
	return &server{
		meanWork: seconds(workers / capacity),
		faults:   faults,
		random:   rand.New(rand.NewPCG(seed, 3)),
		free:     make([]time.Duration, int(workers)),
	}
}

// accept returns the time and the status of the response. The status is 0 if the connection is refused.
func (s *server) accept(now time.Duration) (at time.Duration, status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arrivals = append(s.arrivals, now)
	switch faultAt(s.faults, now) {
	case refused:
		return now, 0
	case unavailable:
		return now, http.StatusServiceUnavailable
	}
	worker := slices.Index(s.free, slices.Min(s.free))
	work := time.Duration(float64(s.meanWork) * (0.5 + s.random.Float64()))
	s.free[worker] = s.finish(max(now, s.free[worker]), work)
	return s.free[worker], http.StatusOK
}

// finish returns when work that begins at a time is done.
func (s *server) finish(at, work time.Duration) time.Duration {
	const step = 10 * time.Millisecond
	for ; ; at += step {
		speed := s.speed(at)
		done := time.Duration(speed * float64(step))
		if done >= work {
			return at + time.Duration(float64(work)/speed)
		}
		work -= done
	}
}

func (s *server) speed(at time.Duration) float64 {
	switch faultAt(s.faults, at) {
	case hang:
		return 0
	case halfSpeed:
		return 0.5
	}
	return 1
}

// load returns the requests per second in a period.
func (s *server) load(from, to time.Duration) float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	first, _ := slices.BinarySearch(s.arrivals, from)
	last, _ := slices.BinarySearch(s.arrivals, to)
	return float64(last-first) / (to - from).Seconds()
}

// routeFaults has the faults of one replica's routes, by the host of the server.
type routeFaults map[string][]fault

// routes is the transport from one replica to the servers.
type routes struct {
	fleet  *fleet
	faults routeFaults
}

func (r routes) RoundTrip(request *http.Request) (*http.Response, error) {
	latency, status := r.send(request.URL.Host)
	if trace := httptrace.ContextClientTrace(request.Context()); status == 0 && trace != nil && trace.GetConn != nil {
		trace.GetConn(request.URL.Host + ":80") // as net/http does before it dials
	}
	if err := sleep(request.Context(), latency+roundTripTime); err != nil {
		return nil, err
	}
	if status == 0 {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: request}, nil
}

// send returns the latency and the status of a response, as server.accept does.
func (r routes) send(host string) (latency time.Duration, status int) {
	now := r.fleet.now()
	switch faultAt(r.faults[host], now) {
	case refused:
		return 0, 0
	case unavailable:
		return 0, http.StatusServiceUnavailable
	case dropped:
		return time.Hour, http.StatusGatewayTimeout
	}
	at, status := r.fleet.servers[host].accept(now)
	return at - now, status
}

func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
