// Package dialtimeout provides an adaptive timeout for connecting to a discovered endpoint.
package dialtimeout

import (
	"context"
	"fmt"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// Max is the longest dial timeout. The address of a deleted pod often drops packets, and without an
// AttemptTimeout a call would wait there until its own deadline. Healthy pods accept in
// milliseconds, or a second later if the first packet has to be retransmitted.
const Max = 1500 * time.Millisecond

// minTimeout is the shortest dial timeout, however little time a call has left, since later calls
// can use the connection too.
const minTimeout = Max / 3

// ForDeadline returns the dial timeout for a call that has the given time left and can go to other
// endpoints. That is half of the time: a response takes at least as long as connecting, so after a
// slower dial it would come too late.
func ForDeadline(left time.Duration) time.Duration { return min(max(left/2, minTimeout), Max) }

type timeoutKey struct{}

// IsTimeoutKey reports whether key is the context key under which Wrap looks up a call's dial
// timeout.
func IsTimeoutKey(key any) bool { return key == timeoutKey{} }

// peakDialTime is a decaying maximum of recent dial times. It is 0 at first, and gaveUpEarly if a
// shortened timeout expired before any dial had succeeded.
type peakDialTime struct{ atomic.Int64 }

const gaveUpEarly = -1

func (u *peakDialTime) record(took time.Duration) {
	const decayDivisor = 8 // each new connection takes 1/8 off the peak
	was := max(u.Load(), 0)
	u.Store(max(int64(took), was-was/decayDivisor, 1))
}

// timeout returns the dial timeout from the call's context, raised to twice the recent peak. If
// dials normally took longer than the timeout, all would be abandoned, and no later call could use
// one.
func (u *peakDialTime) timeout(ctx context.Context) time.Duration {
	d, ok := ctx.Value(timeoutKey{}).(time.Duration)
	known := u.Load()
	if !ok || known == gaveUpEarly {
		return Max
	}
	return min(max(d, 2*time.Duration(known)), Max)
}

// Dial makes a connection.
type Dial = func(ctx context.Context, network, addr string) (net.Conn, error)

// Wrap adds a timeout to dial, or to the default dialer if dial is nil. The timeout comes from the
// context, is raised if dials are normally slow, and is at most Max. DNS resolution does not count:
// it says nothing about the pod, and takes seconds if the first name server is down.
func Wrap(dial Dial) Dial {
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	peak := new(peakDialTime)
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		limit := peak.timeout(ctx)
		began := time.Now()
		notAccepted := fmt.Errorf("the connection was not accepted within %v: %w", limit.Round(time.Millisecond), context.DeadlineExceeded)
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
			peak.record(time.Since(began))
		case context.Cause(ctx) == notAccepted:
			err = &net.OpError{Op: "dial", Net: network, Err: notAccepted}
			if limit < Max {
				peak.CompareAndSwap(0, gaveUpEarly)
			}
		}
		return c, err
	}
}
