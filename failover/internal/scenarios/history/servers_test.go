package history

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

var errRefused error = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

// servers is a model of all endpoints.
type servers struct {
	history

	mu        sync.Mutex
	random    *rand.Rand
	incident  incident
	ends      time.Time
	load      int // requests at the hosts of the incident
	busyUntil map[string]time.Time
	conns     map[string][]net.Conn // of gRPC, by host
}

func newServers(h history) *servers {
	return &servers{history: h, busyUntil: map[string]time.Time{}, conns: map[string][]net.Conn{}}
}

func (s *servers) reseed(seed uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.random = rand.New(rand.NewPCG(seed, 2))
}

func (s *servers) begin(i incident) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.incident = i
	s.ends = time.Now().Add(i.lasts)
	s.load = 0
	clear(s.busyUntil)
	for host, conns := range s.conns {
		if s.faultAt(host) != "refused" {
			continue
		}
		for _, c := range conns {
			c.Close()
		}
		delete(s.conns, host)
	}
}

// end ends the incident, and returns the requests that its hosts have got.
func (s *servers) end() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.incident = incident{}
	return s.load
}

// faultAt returns the present fault of a host, or "". The caller holds mu.
func (s *servers) faultAt(host string) string {
	if strings.Contains(s.incident.hosts, host[:1]) {
		return s.incident.kind
	}
	return ""
}

// serve returns the HTTP status of a request once its response is due.
func (s *servers) serve(ctx context.Context, host string) (int, error) {
	status, latency := s.respond(host)
	if *trace && s.ends.After(time.Now()) {
		fmt.Println(time.Now().Format("02 15:04:05.000"), "request at", host, status, latency)
	}
	select {
	case <-time.After(latency):
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if status == 0 {
		return 0, errRefused
	}
	return status, nil
}

// respond returns the status and the latency of a request. The status 0 stands for a refused connection.
func (s *servers) respond(host string) (int, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	latency := time.Duration(float64(s.latency) * (0.7 + 0.6*s.random.Float64()))
	fault := s.faultAt(host)
	if s.isFailing(fault) {
		s.load++
	}
	switch fault {
	case "refused":
		return 0, time.Millisecond
	case "503", "500", "429", "404":
		status, _ := strconv.Atoi(fault)
		return status, latency / 10
	case "flaky":
		if s.random.IntN(2) == 0 {
			return http.StatusServiceUnavailable, latency
		}
	case "hang":
		latency = time.Hour
	case "pause":
		latency += time.Until(s.ends)
	case "slow":
		latency += s.deadline * 6 / 10
	case "small": // It can serve a third of the calls.
		wait := max(time.Until(s.busyUntil[host]), 0)
		work := time.Duration(3 * float64(time.Second) / s.rate)
		s.busyUntil[host] = time.Now().Add(wait + work)
		latency += wait + work
	}
	return http.StatusOK, latency
}

// isFailing reports whether requests are a burden or a waste at a host with this fault. A slow one has no
// queue, and serves all of them within the deadline.
func (s *servers) isFailing(fault string) bool {
	if fault == "slow" {
		return s.timeout > 0
	}
	return fault != ""
}

// connect opens a connection, unless the host refuses it.
func (s *servers) connect(host string, dial func() (net.Conn, error)) (net.Conn, error) {
	s.mu.Lock()
	refuses := s.faultAt(host) == "refused"
	s.mu.Unlock()
	if refuses {
		return nil, errRefused
	}
	conn, err := dial()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conns[host] = append(s.conns[host], conn)
	return conn, nil
}
