package main

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// service is the servers that one strategy calls in one incident, and the record of those calls.
type service struct {
	incident
	network   network
	start     time.Time
	servers   []*testbed.Server
	endpoints []failover.Endpoint
	tally     tally

	mu      sync.Mutex
	calls   []call
	arrived []time.Duration // when requests reached the primary, in order
	retried []time.Duration // of these, the ones whose call had been there before
	late    time.Duration   // longest delay in starting a call
}

// call is the record of one call.
type call struct {
	due, done      time.Duration // done is 0 until the call has ended
	reachedPrimary bool
	ok             bool
}

// serve starts the servers. The fault repeats in each s.duration, for keepRunning.
func (v *service) serve(ctx context.Context, s settings) error {
	names := []string{"primary"}
	if v.standby {
		names = append(names, "standby")
	}
	for priority, name := range names {
		primary := priority == 0
		queue := &testbed.Queue{Capacity: s.capacity, NoHistory: true, StateAt: func(t time.Duration) testbed.State {
			if primary && v.fault.contains(t%s.duration) {
				return v.state
			}
			return testbed.State{Share: 1}
		}}
		queue.Begin(v.start)
		l, err := v.network.listen(ctx)
		if err != nil {
			return err
		}
		server := &testbed.Server{Addr: l.Addr().String(), Handler: func(ctx context.Context, path string) error {
			if primary {
				v.recordRequest(path)
			}
			return queue.Handle(ctx, path)
		}}
		server.Serve(l)
		v.servers = append(v.servers, server)
		v.endpoints = append(v.endpoints, failover.Endpoint{Name: name, URL: server.URL(), Priority: priority})
	}
	return nil
}

// call makes and records a call. Its path is its index, so the server counts the requests and
// retries of all strategies in the same way.
func (v *service) call(ctx context.Context, c client, due time.Duration) {
	v.mu.Lock()
	i := len(v.calls)
	v.calls = append(v.calls, call{due: due})
	v.late = max(v.late, time.Since(v.start)-due)
	v.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := c.Call(ctx, strconv.Itoa(i))
	v.tally.record(err)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.calls[i].done, v.calls[i].ok = time.Since(v.start), err == nil
}

// recordRequest counts a request at the primary, if it belongs to a recorded call.
func (v *service) recordRequest(path string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	i, err := strconv.Atoi(path)
	if err != nil || i < 0 || i >= len(v.calls) {
		return
	}
	now := time.Since(v.start)
	v.arrived = append(v.arrived, now)
	if v.calls[i].reachedPrimary {
		v.retried = append(v.retried, now)
	}
	v.calls[i].reachedPrimary = true
}
