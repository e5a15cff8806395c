package member

import (
	"math/bits"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// An endpoint that pushes back usually keeps doing so, and every rejection moves the end of the
// pushback. Gossiping each move would cost more than all other verdicts, because every member
// relays what is new to it. Updates therefore spread at three speeds. Reporters are sent a response
// immediately when a pushback begins or jumps. They learn of smaller moves once a second. All other
// members are informed only when the end moves far beyond the last broadcast one.
const (
	// pushbackJump is the growth of a pushback above which reporters are informed immediately.
	pushbackJump = time.Second
	// pushbackBroadcastStep is the move of its end above which all members are informed.
	pushbackBroadcastStep = 5 * time.Second
	// pushbackTolerance is the move of its end below which the advice stays the same.
	pushbackTolerance = aggregator.Tick
)

// until returns the local time at which the pushback in the verdict ends. If there is none,
// that is the time of the verdict.
func (h *storedVerdict) until() time.Duration { return h.asOf + min(h.row.Pushback, model.MaxPushback) }

// prolongs reports whether a verdict extends a pushback far beyond was, the latest end that the
// same aggregator has announced. It records the new latest end in h.
func (h *storedVerdict) prolongs(was time.Duration) bool {
	h.ends = was
	if h.row.Pushback > 0 {
		h.ends = max(h.ends, h.until())
	}
	return h.ends-was > pushbackBroadcastStep
}

// pushback holds the end of an endpoint's pushback, as last decided and as last broadcast.
type pushback struct{ until, broadcastUntil time.Duration }

// recordPushback records the decided pushback. It reports whether reporters must be informed
// immediately, and whether all other members must be.
func (d *endpointState) recordPushback(now, left time.Duration) (reporters, all bool) {
	if left == 0 {
		endedEarly := d.pushback != nil && d.pushback.until-now > pushbackTolerance
		if endedEarly {
			d.pushback = nil
		}
		return endedEarly, false
	}
	if d.pushback == nil {
		d.pushback = &pushback{now, now - pushbackBroadcastStep}
	}
	p, until := d.pushback, now+left
	reporters = p.until <= now || until-p.until > pushbackJump
	p.until = until
	return reporters, until-p.broadcastUntil > pushbackBroadcastStep
}

// until returns the time until which retries wait: the second latest end in the fresh verdicts. If
// the end advances by less than a tick, it returns the previous one. Such moves come from rounded
// ages, and would otherwise cause new advice in every tick.
func (v *view) until(now time.Duration, fresh []*storedVerdict) time.Duration {
	ends := quorum.AtLeast(now)
	for _, h := range fresh {
		ends.Add(h.until())
	}
	second := ends.Second
	was := v.advice.PushbackUntil
	inForce := was != 0 && was > now
	barelyAdvanced := second >= was && second-was < pushbackTolerance
	if inForce && barelyAdvanced {
		second = was
	}
	return notYet(now, second)
}

// notYet returns until, or 0 if that time has come.
func notYet(now, until time.Duration) time.Duration {
	if until <= now {
		return 0
	}
	return until
}

// floorPowerOfTwo rounds a number of members down to a power of two. Retries are spread by its
// logarithm, and the advice should not change with every count.
func floorPowerOfTwo(failing uint64) int {
	if failing == 0 {
		return 0
	}
	return 1 << (min(bits.Len64(failing), 24) - 1)
}
