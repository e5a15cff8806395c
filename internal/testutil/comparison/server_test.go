package comparison

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"
)

const roundTrip = time.Millisecond // the time that a dial or an error response takes

var (
	errUnavailable = errors.New("service unavailable")
	errThrottled   = errors.New("too many requests")
	errRefused     = &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	errReset       = &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", syscall.ECONNRESET)}
)

// A server models one endpoint, independently of the protocol.
type server struct {
	world        world
	fault        fault
	begins, ends time.Time // of the fault
	distance     time.Duration
	handlers     chan struct{}
	listener     *listener

	mu           sync.Mutex
	random       *rand.Rand
	backlogUntil time.Time // when the last request will have passed the bottleneck
}

// servers has the endpoints of a world by host name.
type servers map[string]*server

func startServers(t *testing.T, w world) servers {
	all := servers{}
	begins := time.Now().Add(w.before)
	for i, host := range w.hosts() {
		s := &server{
			world: w, fault: none, begins: begins, ends: begins.Add(w.lasts),
			handlers: make(chan struct{}, w.handlers), listener: newListener(), random: stream(w.seed, host),
		}
		if i == 0 || w.fault == overload {
			s.fault = w.fault
		}
		if i > 0 {
			s.distance = w.distance
		}
		protocols[w.entry].serve(t, s)
		all[host] = s
	}
	return all
}

func (s *server) faultAt(now time.Time) fault {
	if now.Before(s.begins) || !now.Before(s.ends) {
		return none
	}
	return s.fault
}

// willCrash reports whether the server has yet to break its connections.
func (s *server) willCrash() bool { return s.fault.refuses() && time.Now().Before(s.begins) }

// handle serves a request. It returns nil, errUnavailable, errThrottled or the error of ctx.
func (s *server) handle(ctx context.Context, isCheck bool) error {
	if !isCheck || s.world.check == deepCheck {
		if err := s.injectFault(ctx); err != nil {
			return err
		}
	}
	if isCheck {
		return sleep(ctx, s.distance+roundTrip)
	}
	if err := sleep(ctx, s.distance+s.joinBacklog()); err != nil {
		return err
	}
	select {
	case s.handlers <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	work := s.work()
	time.AfterFunc(work, func() { <-s.handlers }) // the handler stays busy if the caller leaves
	return sleep(ctx, work)
}

func (s *server) injectFault(ctx context.Context) error {
	s.mu.Lock()
	luck := s.random.Float64()
	s.mu.Unlock()
	switch f := s.faultAt(time.Now()); {
	case f == hang:
		<-ctx.Done()
		return ctx.Err()
	case f == throttled:
		time.Sleep(roundTrip)
		return errThrottled
	case f == unavailable, f == flaky && luck < 0.2, f == lossy && luck < 0.07:
		time.Sleep(roundTrip)
		return errUnavailable
	}
	return nil
}

// work draws the time for which a request occupies a handler.
func (s *server) work() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	factor := 1.0
	switch uptime := time.Since(s.ends); {
	case s.faultAt(time.Now()) == slower:
		factor = 1.75
	case s.fault == coldStart && 0 <= uptime && uptime < warmUp:
		factor = 4 - 3*uptime.Seconds()/warmUp.Seconds()
	}
	return seconds(factor * s.world.latency(s.random).Seconds())
}

// joinBacklog returns how long a request waits at the bottleneck of an overloaded server. That is
// a FIFO queue in which abandoned requests keep their place. After the fault it drains at three
// times the rate of the calls.
func (s *server) joinBacklog() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	wait := max(time.Until(s.backlogUntil), 0)
	turn, capacity := time.Now().Add(wait), 3.0
	if s.faultAt(turn) == overload {
		capacity = s.world.capacity
	} else if wait == 0 {
		return 0
	}
	perSecond := capacity * s.world.rate / float64(len(s.world.hosts()))
	s.backlogUntil = turn.Add(seconds(1 / perSecond))
	return wait
}

// dial connects to a server in memory.
func (all servers) dial(_ context.Context, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address)
	s := all[host]
	time.Sleep(roundTrip)
	if s.faultAt(time.Now()).refuses() {
		return nil, errRefused
	}
	near, far := net.Pipe()
	if s.willCrash() {
		time.AfterFunc(time.Until(s.begins), func() { far.Close() })
	}
	select {
	case s.listener.incoming <- far:
		return near, nil
	case <-s.listener.closed:
		return nil, net.ErrClosed
	}
}

type listener struct {
	incoming chan net.Conn
	closed   chan struct{}
	once     sync.Once
}

func newListener() *listener {
	return &listener{incoming: make(chan net.Conn), closed: make(chan struct{})}
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.incoming:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return &net.TCPAddr{} }

func sleep(ctx context.Context, d time.Duration) error {
	if d > 0 {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}
