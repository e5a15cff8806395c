package main

import (
	"context"
	"strconv"
	"sync"
	"time"
)

// A callID identifies a call within its trial. All requests of the call carry it.
type callID int

// noCall is the ID of a request that belongs to no call, such as a gRPC connection's refused dial.
const noCall callID = 0

type callIDKey struct{}

func withCallID(ctx context.Context, id callID) context.Context {
	return context.WithValue(ctx, callIDKey{}, id)
}

func callIDFrom(ctx context.Context) callID {
	id, _ := ctx.Value(callIDKey{}).(callID)
	return id
}

func (id callID) String() string { return strconv.Itoa(int(id)) }

func parseCallID(s string) callID {
	id, err := strconv.Atoi(s)
	if err != nil {
		return noCall
	}
	return callID(id)
}

// A request is an attempt that reached the server, or a refused dial.
type request struct {
	call callID
	at   time.Duration // since the start of the trial
}

// A requestLog records requests in order of arrival. It is safe for concurrent use.
type requestLog struct {
	mu    sync.Mutex
	calls []callID
	times []time.Time
}

func (l *requestLog) record(id callID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.calls, l.times = append(l.calls, id), append(l.times, time.Now())
}

// since returns all requests, with times that count from start.
func (l *requestLog) since(start time.Time) []request {
	l.mu.Lock()
	defer l.mu.Unlock()
	requests := make([]request, len(l.calls))
	for i, id := range l.calls {
		requests[i] = request{id, l.times[i].Sub(start)}
	}
	return requests
}
