package roster

import (
	"crypto/sha256"
	"net/netip"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// A key is replaced member by member, so for a while some members hold a key that others do not. All
// members decrypt with every key that they hold. Each member chooses for itself which key to encrypt
// with, from what it knows about the others:
//
//   - Members publish the fingerprints of their keys in their metadata.
//   - Members of older releases do not. They are known to hold a key once a packet from them has
//     arrived that is encrypted with it.
//   - A member about which neither is known counts as holding every key. It may be unable to answer
//     until somebody uses a key that it can read. So for a while the keys that are equally good take
//     turns.
//
// If some members cannot read the key in use, and fewer lack another one, the member switches at
// once. If the key in use is merely not the first one, it stays for some more seconds: a member
// that has just left still sends for a moment, and the next member of a rolling restart may be
// about to join.

const (
	// MaxKeys is how many keys a member publishes and chooses from.
	MaxKeys = 32

	fingerprintSize = 4                // bytes
	keyTurn         = 2 * time.Second  // how long a key stays in use if another one is as good
	keyTurns        = 15 * time.Second // how long keys take turns after a member has joined that publishes none
	keyTrials       = time.Second      // between two packets from the same member on which the keys are tried
)

// Fingerprint identifies a key without revealing it.
func Fingerprint(key []byte) string {
	sum := sha256.Sum256(append([]byte("murmuration gossip key\x00"), key...))
	return string(sum[:fingerprintSize])
}

// keyChoice holds everything that the choice of a key depends on.
type keyChoice struct {
	lacking []int // for each of Config.Keys, how many live members are known not to hold it
	unheard bool  // a member has joined lately that may hold any of them
}

// best returns the key that the fewest members lack. Of several it is the first if nobody lacks them, and otherwise the last,
// which is the oldest: a member that starts with the new key alone must not cut off one that still waits for that.
func (c keyChoice) best() int {
	best := slices.Index(c.lacking, slices.Min(c.lacking))
	if c.lacking[best] > 0 {
		for i, n := range c.lacking {
			if n == c.lacking[best] {
				best = i
			}
		}
	}
	return best
}

// next returns the key to encrypt with. used is how long inUse has been in use without any change
// among the members.
func (c keyChoice) next(inUse int, used time.Duration) int {
	best := c.best()
	fewest := c.lacking[best]
	switch {
	case c.lacking[inUse] > fewest:
		return best
	case used < keyTurn:
		return inUse
	case !c.unheard:
		return best
	}
	for i := range c.lacking {
		if k := (inUse + 1 + i) % len(c.lacking); c.lacking[k] == fewest {
			return k
		}
	}
	return inUse
}

// keyset is a set of this member's keys. Bit i stands for the key with index i.
type keyset uint32

func (s keyset) has(i int) bool { return s>>i&1 != 0 }

// holders is what a roster knows about which members hold which of this member's keys. It stays empty
// if there are fewer than two keys, because then there is nothing to choose.
type holders struct {
	own     []string // fingerprints of this member's keys
	lacking []int    // as in keyChoice
	unheard map[netip.AddrPort]*unheard
	came    time.Duration // when a member was last added to unheard
	changed time.Duration // when lacking last changed
}

// unheard is a live member that does not publish its keys and from which no packet has been read yet.
type unheard struct {
	name  string
	again time.Duration // when the keys may next be tried on a packet from it
}

func newHolders(own []string) holders {
	if len(own) < 2 {
		return holders{own: own}
	}
	return holders{own: own, lacking: make([]int, len(own)), unheard: map[netip.AddrPort]*unheard{}}
}

// SetKeys replaces the fingerprints of this member's keys.
func (r *Roster) SetKeys(keys []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	was := r.holders.own
	r.holders = newHolders(keys)
	for name, p := range r.live {
		if p.keys == "" && len(was) == 1 {
			p.keys = was[0] // it could not be a member without the only key so far
			r.live[name] = p
		}
		if at, err := netip.ParseAddrPort(p.Addr); err == nil {
			r.holders.add(at, &p)
		}
	}
	r.touch()
}

// told returns which of this member's keys are among the given fingerprints.
func (h *holders) told(fingerprints string) (s keyset) {
	for told := range slices.Chunk([]byte(fingerprints), fingerprintSize) {
		if i := slices.Index(h.own, string(told)); i >= 0 {
			s |= 1 << i
		}
	}
	return s
}

// count adds n members that hold the keys in s, or removes them if n is negative.
func (h *holders) count(s keyset, n int) {
	for i := range h.lacking {
		if !s.has(i) {
			h.lacking[i] += n
			h.changed = clock.Now()
		}
	}
}

func (h *holders) add(at netip.AddrPort, p *peer) {
	switch {
	case len(h.own) < 2 || p.Self:
	case p.keys != "":
		h.count(h.told(p.keys), 1)
	default:
		h.unheard[at] = &unheard{name: p.Name}
		h.came = clock.Now()
	}
}

func (h *holders) remove(at netip.AddrPort, p *peer) {
	if len(h.own) < 2 || p.Self {
		return
	}
	if p.keys != "" {
		h.count(h.told(p.keys), -1)
	} else if u := h.unheard[at]; u != nil && u.name == p.Name {
		delete(h.unheard, at)
	}
}

// Awaits reports whether it is worth trying the keys on a packet that has just come from this
// address.
func (r *Roster) Awaits(now time.Duration, from netip.AddrPort) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	u := r.holders.unheard[from]
	if u == nil || now < u.again {
		return false
	}
	u.again = now + keyTrials
	return true
}

// Heard notes that a packet from this address was encrypted with the key with this fingerprint.
func (r *Roster) Heard(from netip.AddrPort, key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u := r.holders.unheard[from]
	if u == nil {
		return
	}
	delete(r.holders.unheard, from)
	if p, ok := r.live[u.name]; ok {
		p.keys = key
		r.live[u.name] = p
		r.holders.add(from, &p)
	}
	r.touch()
}

// KeyChoice is the answer of ChooseKey.
type KeyChoice struct {
	Key          int  // the key to encrypt with
	Stays        bool // it will stay in use unless the members change
	Lacking      int  // live members that are known to lack it
	LackingFirst int  // live members that are known to lack the first key
}

// ChooseKey returns the key to encrypt with. There must be at least two. inUse is the key in use, and
// since is when it came into use.
func (r *Roster) ChooseKey(now time.Duration, inUse int, since time.Duration) KeyChoice {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := &r.holders
	c := keyChoice{h.lacking, len(h.unheard) > 0 && now-h.came < keyTurns}
	key := c.next(inUse, now-max(since, h.came, h.changed))
	return KeyChoice{Key: key, Stays: key == c.best(), Lacking: h.lacking[key], LackingFirst: h.lacking[0]}
}

// Unheard reports whether there may be members whose keys are not known yet.
func (r *Roster) Unheard() bool { return r.unheard.Load() > 0 }
