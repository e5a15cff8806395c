package trial

import (
	"context"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A Fault is a way in which a Server misbehaves. The zero value is a healthy server.
type Fault struct {
	ErrorRatio   float64 // probability that a request fails
	Status       int     // of a failed request; over gRPC, 502 and 503 become UNAVAILABLE
	ErrorLatency time.Duration
	Refuses      bool // the listener and all connections are closed
	Hangs        bool // requests are held until the fault ends
	Drops        bool // requests never get a response, even after the fault has ended
}

// Capacity determines how fast a healthy Server responds.
type Capacity struct {
	Workers     int           // behind a FIFO queue, which ignores cancellation; 0 for unlimited capacity
	ServiceTime time.Duration // of each request; with Workers, it varies by 50 % around this mean
}

// A Request is an attempt that reached the server, or a refused dial.
type Request struct {
	Call    CallID
	At      time.Duration
	Refused bool
}

// errClientLeft ends a request whose context has ended. A gRPC server knows the deadline, so this
// status can overtake the client's own timeout, and must look like one.
var errClientLeft = testbed.StatusError{Code: http.StatusGatewayTimeout}

// A Server is an HTTP or gRPC server on loopback that logs its requests.
// Only one goroutine may inject faults, restore the server or close it.
type Server struct {
	testbed.Server
	backend  testbed.Backend
	latency  time.Duration // of the backend; 0 if the workers take the service time
	workers  *workerPool   // nil for unlimited capacity
	dropping atomic.Bool
	created  time.Time

	mu  sync.Mutex
	log []Request // with times that count from created
}

// NewServer starts a healthy server with unlimited capacity. The seed selects the requests that
// fail by chance.
func NewServer(ctx context.Context, overGRPC bool, serviceTime time.Duration, seed uint64) (*Server, error) {
	return NewServerWithCapacity(ctx, overGRPC, Capacity{ServiceTime: serviceTime}, seed)
}

// NewServerWithCapacity is like NewServer. The seed also determines the workers' service times.
func NewServerWithCapacity(ctx context.Context, overGRPC bool, c Capacity, seed uint64) (*Server, error) {
	s := &Server{created: time.Now()}
	if c.Workers > 0 {
		s.workers = newWorkerPool(c, rand.New(rand.NewPCG(seed, 3)))
	} else {
		s.latency = c.ServiceTime
	}
	s.Server = testbed.Server{Handler: s.handle, GRPC: overGRPC, NoBody: true}
	s.backend.Rand = rand.New(rand.NewPCG(seed, 2))
	s.Inject(Fault{})
	return s, s.StartReserved(ctx)
}

// Inject starts a fault.
func (s *Server) Inject(f Fault) {
	if s.GRPC && f.Status == http.StatusBadGateway {
		f.Status = http.StatusServiceUnavailable
	}
	s.backend.Set(testbed.Behavior{
		Latency: s.latency, ErrorRatio: f.ErrorRatio, ErrorStatus: f.Status, ErrorLatency: f.ErrorLatency,
	})
	s.dropping.Store(f.Drops)
	if f.Hangs {
		s.hold()
	} else if s.workers != nil {
		s.workers.resume()
	}
	if f.Refuses {
		s.Stop()
	}
}

// hold starts a hang. The backend releases its requests in any order, so a server with workers
// holds them in its queue instead.
func (s *Server) hold() {
	if s.workers != nil {
		s.workers.pause()
		return
	}
	s.backend.Stall(time.Hour)
}

// Restore ends the fault.
func (s *Server) Restore(ctx context.Context) error {
	s.Inject(Fault{})
	return s.Start(ctx)
}

// Connect returns a client with its own connections, and a function that closes it. The client logs
// its refused dials, which the server cannot see.
func (s *Server) Connect(config testbed.ClientConfig) (Caller, func(), error) {
	// The context of an HTTP dial has the values of the request that caused it.
	dialHTTP := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx, callIDFrom(ctx)) }
	dialGRPC := func(ctx context.Context, _ string) (net.Conn, error) { return s.dial(ctx, NoCall) }
	config.URL, config.GRPC = s.URL(), s.GRPC
	config.Transport = &http.Transport{DialContext: dialHTTP, MaxIdleConnsPerHost: 100}
	config.GRPCOptions = append([]grpc.DialOption{grpc.WithContextDialer(dialGRPC)}, config.GRPCOptions...)
	c, err := testbed.NewClient(config)
	if err != nil {
		return nil, nil, err
	}
	return func(ctx context.Context) error { return c.Call(ctx, strconv.Itoa(int(callIDFrom(ctx)))) }, c.Close, nil
}

func (s *Server) dial(ctx context.Context, id CallID) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.Addr)
	if err != nil && ctx.Err() == nil {
		s.record(Request{Call: id, Refused: true})
	}
	return conn, err
}

func (s *Server) handle(ctx context.Context, path string) error {
	id, _ := strconv.Atoi(path) // Any other path gives NoCall.
	s.record(Request{Call: CallID(id)})
	if s.dropping.Load() {
		<-ctx.Done()
		return errClientLeft
	}
	if s.workers == nil {
		return s.backend.Handle(ctx, path)
	}
	if err := s.workers.serve(ctx); err != nil {
		return errClientLeft
	}
	return s.backend.Handle(ctx, path)
}

func (s *Server) record(r Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r.At = time.Since(s.created)
	s.log = append(s.log, r)
}

// Requests returns all requests in order of arrival, with times that count from start.
func (s *Server) Requests(start time.Time) []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	requests := slices.Clone(s.log)
	for i := range requests {
		requests[i].At -= start.Sub(s.created)
	}
	return requests
}
