package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// gRFC A6's example of a retry policy and of retry throttling.
const (
	grpcMaxTokens   = 10
	grpcTokenRatio  = .1
	grpcMaxAttempts = 4
	grpcInitial     = 100 * time.Millisecond
	grpcMax         = time.Second
	grpcMultiplier  = 2
)

// grpc models gRPC's client-side retries and retry throttling, following gRFC A6 ("gRPC Retry
// Design", grpc/proposal) as grpc-go implements it: retryThrottler in clientconn.go, and
// shouldRetry and finish in stream.go.
//
// gRPC has no defaults, because retries are off unless a service config enables them. The model
// uses A6's examples, which nearly every config copies: maxTokens 10, tokenRatio 0.1, maxAttempts 4
// (the cap is 5), initialBackoff 0.1 s, maxBackoff 1 s and backoffMultiplier 2. A failed attempt
// takes one token, down to 0, and a successful call adds tokenRatio, up to maxTokens. A failure is
// retried if more than half of maxTokens remain afterwards. The n-th delay is initial *
// multiplier^(n-1), at most maxBackoff, times 0.8 to 1.2, as in current grpc-go; A6 originally used
// full jitter. As in grpc-go, tokens are a float64.
//
// Each member has one channel and therefore one throttle. In A6, attempts share the call's
// deadline. Here each has its own timeout (like perAttemptRecvTimeout in other languages), and a
// timeout is retryable; otherwise a call that hangs would never be retried.
//
// Not modelled: pushback, which no simulated server sends; transparent retries, which apply to
// streams that the server never saw; and hedging, which grpc-go lacks.
type grpc struct {
	rand   *rand.Rand
	tokens float64
}

func newGRPC(_ time.Duration, e sim.Env) sim.Client {
	return &grpc{rand: e.Rand, tokens: grpcMaxTokens}
}

func (c *grpc) Admit(time.Duration, *sim.Attempt) bool { return true }

func (c *grpc) End(_ time.Duration, _ *sim.Attempt, o sim.Outcome, _ time.Duration) {
	if o == sim.OK {
		c.tokens = min(c.tokens+grpcTokenRatio, grpcMaxTokens)
	} else {
		c.tokens = max(c.tokens-1, 0)
	}
}

func (c *grpc) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	if c.tokens <= grpcMaxTokens/2 || a.N >= min(grpcMaxAttempts, MaxRetries+1) {
		return 0, false
	}
	return grpcWait(c.rand, a.N), true
}

// grpcWait returns the delay before the n-th retry.
func grpcWait(r *rand.Rand, n int) time.Duration {
	wait := grpcInitial
	for range n - 1 {
		wait *= grpcMultiplier
	}
	return time.Duration(float64(min(wait, grpcMax)) * (.8 + .4*r.Float64()))
}
