package aggregator

import (
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// An endpoint that asks one member to leave it alone for a while (pushback) means all members.
// But that member may be mistaken, or lie. So the steward shares the second longest pushback
// that reporters have seen within five seconds: one reporter alone delays nobody's retries, and
// an exaggerated pushback counts only as far as a second reporter confirms it. Once shared, a
// pushback lasts until it ends, even if its witnesses fall silent. They do, because they heed
// it.

// delayRetries works out until when retries to the endpoint must wait. It uses only the newest
// report of each member, so that the result does not depend on the order in which reports came.
func (s *Steward) delayRetries(t *Pool) {
	ends := quorum.AtLeast(t.now)
	for r := range t.all {
		p := r.trouble.Get().pushback
		if p.Left == 0 || t.now-r.heard+p.Ago > model.PushbackTold {
			continue
		}
		ends.Add(r.heard + min(p.Left, model.MaxPushback))
	}
	s.until = max(s.until, ends.Second) // the latter is now if there is no pushback
}
