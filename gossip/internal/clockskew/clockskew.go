// Package clockskew estimates the offset between this host's clock and those of the other members.
// Overrides carry wall-clock times, so a member with a wrong clock refuses them or obeys them for
// too long.
package clockskew

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	maxReadings = 256              // members with a reading; a new one evicts the oldest
	validFor    = 10 * time.Minute // how long a reading counts
)

// Tracker compares clocks whenever a member responds to a probe. It implements
// memberlist.PingDelegate, and is safe for concurrent use. A member that sends no time is not
// compared.
type Tracker struct {
	mu       sync.Mutex
	readings map[string]reading
}

type reading struct {
	ahead time.Duration // the other clock minus this one
	at    time.Time
}

// AckPayload returns the time of this host.
func (b *Tracker) AckPayload() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixMilli()))
}

// NotifyPingComplete records another host's time, which is assumed to have been read half a round
// trip ago.
func (b *Tracker) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	if len(payload) != 8 {
		return
	}
	now := time.Now()
	theirs := time.UnixMilli(int64(binary.BigEndian.Uint64(payload)))
	b.record(other.Name, reading{theirs.Sub(now.Add(-rtt / 2)), now})
}

func (b *Tracker) record(member string, r reading) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.readings == nil {
		b.readings = map[string]reading{}
	}
	if _, ok := b.readings[member]; !ok && len(b.readings) >= maxReadings {
		oldest := ""
		for m, x := range b.readings {
			if oldest == "" || x.at.Before(b.readings[oldest].at) {
				oldest = m
			}
		}
		delete(b.readings, oldest)
	}
	b.readings[member] = r
}

// Behind returns how far this host's clock is behind the median of the other members' clocks. The
// result is negative if it is ahead, and zero if nothing is known.
func (b *Tracker) Behind() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]time.Duration, 0, len(b.readings))
	for m, r := range b.readings {
		if time.Since(r.at) > validFor {
			delete(b.readings, m)
			continue
		}
		all = append(all, r.ahead)
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[len(all)/2].Round(time.Millisecond)
}
