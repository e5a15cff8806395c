// Package clockskew compares this host's clock with those of the other members. Operators' orders
// carry times, and a member whose clock is wrong refuses them or obeys them for too long.
package clockskew

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	mostKept = 256              // members whose clocks are kept, the newest replacing the oldest
	validFor = 10 * time.Minute // after which a comparison is forgotten
)

// Book compares clocks whenever a member answers a probe. It implements memberlist.PingDelegate, and
// is safe for concurrent use. Members of releases without it send no time and are not compared.
type Book struct {
	mu    sync.Mutex
	heard map[string]reading
}

type reading struct {
	ahead time.Duration // the other clock, less this one
	at    time.Time
}

// AckPayload returns the time of this host.
func (b *Book) AckPayload() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(time.Now().UnixMilli()))
}

// NotifyPingComplete takes the time of another host. It was read half a round trip ago.
func (b *Book) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	if len(payload) != 8 {
		return
	}
	now := time.Now()
	theirs := time.UnixMilli(int64(binary.BigEndian.Uint64(payload)))
	b.note(other.Name, reading{theirs.Sub(now.Add(-rtt / 2)), now})
}

func (b *Book) note(member string, r reading) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.heard == nil {
		b.heard = map[string]reading{}
	}
	if _, ok := b.heard[member]; !ok && len(b.heard) >= mostKept {
		oldest := ""
		for m, x := range b.heard {
			if oldest == "" || x.at.Before(b.heard[oldest].at) {
				oldest = m
			}
		}
		delete(b.heard, oldest)
	}
	b.heard[member] = r
}

// Behind returns how far this host's clock is behind the middle one of the other members' clocks;
// less than zero if it is ahead, and zero if nothing is known.
func (b *Book) Behind() time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]time.Duration, 0, len(b.heard))
	for m, r := range b.heard {
		if time.Since(r.at) > validFor {
			delete(b.heard, m)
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
