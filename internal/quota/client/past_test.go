package client_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// providerLimit is the number of calls per second that the provider normally accepts.
const providerLimit = 100

// caller is a standalone member that knows providerLimit, and whose calls do not wait.
type caller struct {
	member *client.Member
	now    time.Duration
}

func newCaller() *caller {
	limit := limits.Limit{Count: providerLimit, Per: time.Second}
	return &caller{member: client.NewMember(0, client.Config{Limit: limit})}
}

// provider reports whether it accepts a call at the given time.
type provider func(now time.Duration) bool

func accepting(perSecond int) provider {
	bucket := tokenbucket.New(float64(perSecond), perSecond)
	return func(now time.Duration) bool { return bucket.AllowN(time.Unix(0, int64(now)), 1) }
}

// run makes calls at a steady rate, and returns how many the provider has accepted.
func (c *caller) run(d time.Duration, perSecond int, accepts provider) (accepted int) {
	for end := c.now + d; c.now < end; c.now += time.Second / time.Duration(perSecond) {
		if _, admitted := c.member.Take(c.now, 1, 0); !admitted {
			continue
		}
		ok := accepts(c.now)
		c.member.RecordResponse(c.now, 1, limits.Status{Refused: !ok})
		if ok {
			accepted++
		}
	}
	return accepted
}

func TestOldRejectionsDoNotLowerTheRate(t *testing.T) {
	after := func(past provider) int {
		c := newCaller()
		c.run(30*time.Second, 80, accepting(providerLimit))
		c.run(time.Minute, 80, past)
		c.run(10*time.Minute, 5, accepting(providerLimit))
		return c.run(30*time.Second, 80, accepting(providerLimit))
	}
	if got, want := after(accepting(10)), after(accepting(providerLimit)); got < want {
		t.Errorf("%d calls of the next peak succeed, and %d without that past", got, want)
	}
}
