package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// The defaults of aws-sdk-go-v2's standard retryer.
const (
	awsTokens   = 500
	awsSuccess  = 1
	awsCap      = 20 * time.Second
	awsDoubling = 4 // attempts after which the delay is the cap: log2(20 s / 1 s)
)

// The costs of a retry, in tokens. They are variables so that a call can point to one without
// allocating.
var (
	awsCost        = 5
	awsTimeoutCost = 10
)

// aws models the retry quota of aws-sdk-go-v2 (v1.47.7): aws/retry/standard.go, middleware.go and
// jitter_backoff.go, and aws/ratelimit/token_bucket.go.
//
// A client has 500 tokens. A retry costs 5, or 10 after a timeout, and is skipped if too few are
// left. A successful retry refunds its cost; a failed one does not. Every successful attempt adds 1
// token. (The comment on StandardOptions limits that to first attempts, but the middleware does so
// only with AWS_NEW_RETRIES_2026.) The delay before the n-th retry is random between 0 and 2^n s,
// and 20 s from the fifth retry on. That is at least ten times the delay of the other strategies,
// so retries keep arriving for seconds after an outage.
//
// The SDK makes 3 attempts by default. The model makes MaxRetries retries like the other
// strategies, which only spends the tokens sooner.
//
// Not modelled: AWS_NEW_RETRIES_2026 (14 tokens per retry, 5 after throttling, base delay 50 ms),
// which is opt-in; the adaptive mode, which reacts to throttling errors that simulated servers do
// not distinguish; and the server's Retry-After.
type aws struct {
	rand   *rand.Rand
	tokens int
}

func newAWS(_ time.Duration, e sim.Env) sim.Client {
	return &aws{rand: e.Rand, tokens: awsTokens}
}

func (c *aws) Admit(_ time.Duration, a *sim.Attempt) bool {
	if a.N == 1 {
		a.State = nil
	}
	return true
}

func (c *aws) End(_ time.Duration, a *sim.Attempt, o sim.Outcome, _ time.Duration) {
	if o != sim.OK {
		return
	}
	c.tokens += awsSuccess
	if took, ok := a.State.(*int); ok {
		c.tokens += *took
	}
	c.tokens = min(c.tokens, awsTokens)
}

func (c *aws) Retry(_ time.Duration, a *sim.Attempt, o sim.Outcome) (time.Duration, bool) {
	cost := &awsCost
	if o == sim.TimedOut {
		cost = &awsTimeoutCost
	}
	if a.N > MaxRetries || c.tokens < *cost {
		return 0, false
	}
	c.tokens -= *cost
	a.State = cost
	return c.wait(a.N), true
}

// wait returns the delay after the n-th attempt.
func (c *aws) wait(n int) time.Duration {
	if n > awsDoubling {
		return awsCap
	}
	return time.Duration(c.rand.Float64() * float64(time.Second<<n))
}
