package quota

import "time"

// grants keeps the sum of the tokens that a RetryPool has granted and that are still unused, so that
// a request need not visit every member.
type grants struct {
	total  float64
	recent []grant // those that have not expired, oldest first
}

// grant records when a member was given tokens.
type grant struct {
	to *borrower
	at time.Duration
}

// add gives a member tokens, in place of those that it has not used.
func (g *grants) add(now time.Duration, b *borrower, tokens float64) {
	b.allowance = b.retries.Borrowed + tokens
	b.grantedAt = now
	g.recent = append(g.recent, grant{b, now})
	g.recount(now, b)
}

// cancel takes back the tokens of a member, which may be nil.
func (g *grants) cancel(b *borrower) {
	if b == nil {
		return
	}
	g.total -= b.counted
	b.counted = 0
	b.allowance = 0
}

// recount updates one member's part of the total.
func (g *grants) recount(now time.Duration, b *borrower) {
	unused := b.granted(now)
	g.total += unused - b.counted
	b.counted = unused
}

// recountAll computes the total anew, which ends any rounding error.
func (g *grants) recountAll(now time.Duration, members []*borrower) {
	g.expire(now)
	g.total = 0
	for _, b := range members {
		b.counted = b.granted(now)
		g.total += b.counted
	}
}

// expire removes the grants that have expired from the total.
func (g *grants) expire(now time.Duration) {
	for len(g.recent) > 0 && now-g.recent[0].at > grantExpiry {
		g.recount(now, g.recent[0].to)
		g.recent = g.recent[1:]
	}
	if len(g.recent) == 0 {
		g.recent = nil // An idle pool holds no memory for them.
	}
}
