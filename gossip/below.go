package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
)

// mostTell is how many replicas of a program tell the others for which service their calls fail. In a large fleet all of them find
// out at the same time, and each tells everybody.
const mostTell = 16

// tellBelow tells the others for which service the calls of this process fail, if that has changed. Members that call this process
// may get no answer while it waits for that service, and must not blame it.
func (d *driver) tellBelow(now time.Duration) {
	if now-d.told < time.Second { // all members hear each change
		return
	}
	before := 0
	for _, m := range d.members {
		if m.Program == d.c.cfg.Program && m.Name < d.c.name {
			before++
		}
	}
	below := ""
	if before < mostTell {
		below = d.watcher.endpoint.Below()
	}
	if d.c.delegate.describe(func(m *roster.Meta) { m.Below = below }) {
		d.c.tellAboutSelf()
		d.told = now
	}
}
