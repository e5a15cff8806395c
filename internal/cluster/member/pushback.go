package member

import (
	"math/bits"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// An endpoint that pushes back usually goes on doing so, and every refusal moves the end of the
// pushback. Gossiping each move would cost more than all other verdicts, because every member
// passes on what is new to it. So there are three levels. Reporters learn at once when a
// pushback begins or jumps, from the answers that they get anyway. They learn further moves
// once a second. All other members learn only when the end moves far beyond what they were
// told.
const (
	pushJump = time.Second     // reporters learn at once if a pushback grows by more than this
	pushNews = 5 * time.Second // all members learn if its end moves by more than this
	pushKeep = aggregator.Tick // advice stays the same if the end moves by less than this
)

// until returns the local time at which the pushback in the verdict ends. If there is none,
// that is the time of the verdict.
func (h *held) until() time.Duration { return h.asOf + min(h.row.Pushback, model.MaxPushback) }

// prolongs reports whether a verdict extends a pushback far beyond the latest end that the same steward
// has mentioned before. It records the latest end in h.
func (h *held) prolongs(was time.Duration) bool {
	h.ends = was
	if h.row.Pushback > 0 {
		h.ends = max(h.ends, h.until())
	}
	return h.ends-was > pushNews
}

// pushback is when the pushback of an endpoint ends: as a steward has decided last, and as it has last sent to all members.
type pushback struct{ until, cast time.Duration }

// pushed records the pushback that was decided. It reports whether reporters must learn of it
// at once, and whether all other members must.
func (d *duty) pushed(now, left time.Duration) (reporters, all bool) {
	if left == 0 {
		return false, false
	}
	if d.pushback == nil {
		d.pushback = &pushback{now, now - pushNews}
	}
	p, until := d.pushback, now+left
	reporters = p.until <= now || until-p.until > pushJump
	p.until = until
	return reporters, until-p.cast > pushNews
}

// until returns until when retries wait: the second latest end in the fresh verdicts. If the
// end moves ahead by less than a tick, it returns the former one. Such moves come from rounded
// ages, and would otherwise cause new advice every tick.
func (v *view) until(now time.Duration, fresh []*held) time.Duration {
	ends := quorum.AtLeast(now)
	for _, h := range fresh {
		ends.Add(h.until())
	}
	second := ends.Second
	if was := v.advice.Until; was != 0 && was > now && second >= was && second-was < pushKeep {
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

// scale rounds a number of members down to a power of two. Retries are spread by its logarithm,
// and the advice should not change with every count.
func scale(failing uint64) int {
	if failing == 0 {
		return 0
	}
	return 1 << (min(bits.Len64(failing), 24) - 1)
}
