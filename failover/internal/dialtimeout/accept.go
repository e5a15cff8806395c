// Package dialtimeout limits how long connecting to a pod may take.
package dialtimeout

import (
	"context"
	"fmt"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// Limit is how long a pod may take to accept a connection. The address of one that has gone often
// leads nowhere, and without an AttemptTimeout a call would wait there until its own deadline. Healthy pods
// take milliseconds, or a second more if the first packet is lost and has to be sent again.
const Limit = 1500 * time.Millisecond

// least is what a pod may take however little time a call has left, since later calls can use the connection too.
const least = Limit / 3

// Patience returns how long a pod may take if the call that needs the connection ends after left, and can go to others.
// That is half of the time: an answer takes as long as connecting does at least, so after that it would come too late.
func Patience(left time.Duration) time.Duration { return min(max(left/2, least), Limit) }

type patienceKey struct{}

// IsPatienceKey reports whether key is the one by which Within asks the context of a call for a Patience.
func IsPatienceKey(key any) bool { return key == patienceKey{} }

// usual is how long it lately took at most until somebody accepted a connection. It is 0 at first, and doubt once a connection
// was given up early before there was any.
type usual struct{ atomic.Int64 }

const doubt = -1

func (u *usual) learn(took time.Duration) {
	const fades = 8 // this part of what was known goes with each connection
	was := max(u.Load(), 0)
	u.Store(max(int64(took), was-was/fades, 1))
}

// patience returns the Patience that the context of a call has, but not if connections may take longer as a rule: all of them
// would be given up, and no later call could use one.
func (u *usual) patience(ctx context.Context) time.Duration {
	d, ok := ctx.Value(patienceKey{}).(time.Duration)
	known := u.Load()
	if !ok || known == doubt {
		return Limit
	}
	return min(max(d, 2*time.Duration(known)), Limit)
}

// Several reports whether a *failover.Group has several endpoints. Package failover sets it.
var Several func(group any) bool

// SingleAttempt reports whether a *failover.Group allows the calls of a context only one attempt. Package failover sets it.
var SingleAttempt func(ctx context.Context, group any) bool

// Dial makes a connection.
type Dial = func(ctx context.Context, network, addr string) (net.Conn, error)

// Within returns a function that connects like dial, or like net/http if that is nil, within the Patience that the
// context has, or within Limit if it has none or if connections take long anyway. A look-up of the address does not
// count: it says nothing about the pod, and takes seconds if the first name server is away.
func Within(dial Dial) Dial {
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	usual := new(usual)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		limit, began := usual.patience(ctx), time.Now()
		notAccepted := fmt.Errorf("nobody accepted the connection within %v: %w", limit.Round(time.Millisecond), context.DeadlineExceeded)
		ctx, cancel := context.WithCancelCause(ctx)
		defer cancel(nil)
		late := time.AfterFunc(limit, func() { cancel(notAccepted) })
		defer late.Stop()
		c, err := dial(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
			DNSStart: func(httptrace.DNSStartInfo) { late.Stop() },
			DNSDone:  func(httptrace.DNSDoneInfo) { late.Reset(limit) },
		}), network, addr)
		switch {
		case err == nil:
			usual.learn(time.Since(began))
		case context.Cause(ctx) == notAccepted:
			err = &net.OpError{Op: "dial", Net: network, Err: notAccepted}
			if limit < Limit {
				usual.CompareAndSwap(0, doubt)
			}
		}
		return c, err
	}
}

// MayWait reports whether a *failover.Group lets the calls of a context wait in its queue. Package
// failover sets it.
var MayWait func(ctx context.Context, group any) bool

// Queues reports whether calls of a *failover.Group have recently had a reason to wait. Package
// failover sets it.
var Queues func(group any) bool
