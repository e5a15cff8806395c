package lastgood

import (
	"context"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// size counts the keys that can be found.
func (s *store[K, V]) size() (n int) {
	for range s.slots.Range {
		n++
	}
	return n
}

// reader uses a store as a Cache does, with a clock of its own. Values expire after an hour.
type reader struct {
	*store[int, int]
	now time.Time
}

func newReader(limit int) *reader { return &reader{store: newStore[int, int](limit, time.Hour)} }

func (r *reader) wait(d time.Duration) { r.now = r.now.Add(d) }

func (r *reader) load(key int) { r.put(key, &entry[int]{value: key, storedAt: r.now}) }

// read reads the keys from first to first+n-1 in a cycle, and loads those that have no value.
func (r *reader) read(first, n, rounds int) {
	for i := range n * rounds {
		if key := first + i%n; r.get(key) == nil {
			r.load(key)
		}
	}
}

// missing returns how many of the keys from first to first+n-1 have no value.
func (r *reader) missing(first, n int) (missing int) {
	for i := range n {
		if r.peek(first+i) == nil {
			missing++
		}
	}
	return missing
}

func TestWhichValuesAFullStoreKeeps(t *testing.T) {
	const limit, old, scan = 1000, -10_000, 10_000
	for name, c := range map[string]struct {
		keeps int // the keys from 0 up to this one
		use   func(*reader)
	}{
		"new keys displace all that were read once": {limit, func(r *reader) {
			r.read(old, limit, 1)
			r.read(0, limit, 1)
		}},
		"they get half of the places of popular ones at once": {limit / 2, func(r *reader) {
			r.read(old, limit, 20)
			r.read(0, limit/2, 1)
		}},
		"and all of them when they are read again": {limit, func(r *reader) {
			r.read(old, limit, 20)
			r.read(0, limit, 2)
		}},
		"also if few are popular": {900, func(r *reader) {
			r.read(old, 300, 20)
			r.read(0, 900, 2)
		}},
		"or at once if the popular ones have expired": {limit, func(r *reader) {
			r.read(old, limit, 20)
			r.wait(time.Hour)
			r.read(0, limit, 1)
		}},
		"an expired value leaves before one that was used less recently": {limit, func(r *reader) {
			r.read(old, 100, 1)
			r.wait(time.Hour - sec)
			r.read(0, 900, 1)
			r.read(old, 100, 20)
			r.wait(sec)
			r.read(900, 100, 1)
		}},
		"a refresh delays the expiry": {limit, func(r *reader) {
			r.read(0, 1, 1)
			r.read(old, limit-1, 20)
			r.wait(time.Hour)
			r.load(0)
			r.read(1, limit-1, 1)
		}},
		"a scan leaves the popular values": {limit / 2, func(r *reader) {
			r.read(old, limit, 20)
			r.read(0, limit/2, 3)
			r.read(scan, 5*limit, 1)
		}},
		"so does one that is repeated": {limit / 2, func(r *reader) {
			r.read(0, limit/2, 3)
			r.read(scan, 2*limit, 5)
		}},
		"and one that reads each key twice": {limit / 2, func(r *reader) {
			r.read(0, limit/2, 3)
			for i := range 5 * limit {
				r.read(scan+i, 1, 2)
			}
		}},
		"and one that begins with the most popular values": {200, func(r *reader) {
			r.read(0, limit, 3)
			r.read(0, 200, 20)
			r.read(0, 5*limit, 1)
		}},
		"a slow scan leaves more keys in use than are protected": {750, func(r *reader) {
			for i := range 50 {
				r.read(0, 750, 1)
				r.read(scan+100*i, 100, 1)
			}
		}},
	} {
		r := newReader(limit)
		c.use(r)
		if n := r.missing(0, c.keeps); n > 0 {
			t.Errorf("%s: %d of %d keys have no value", name, n, c.keeps)
		}
	}
}

// Each user makes about five requests, and then another one takes its place.
func TestActiveUsersKeepTheirValues(t *testing.T) {
	const limit = 2000
	for _, users := range []int{limit / 10, limit / 4, limit / 2} {
		r, random := newReader(limit), rand.New(rand.NewPCG(1, 2))
		active, newest := make([]int, users), 0
		for newest < 10*limit {
			i := random.IntN(users)
			if active[i] == 0 || random.IntN(5) == 0 {
				newest++
				active[i] = newest
			}
			r.read(active[i], 1, 1)
		}
		missing := 0
		for _, key := range active {
			missing += r.missing(key, 1)
		}
		if missing > users/20 {
			t.Errorf("%d of %d active users have no value", missing, users)
		}
	}
}

// TestStoreAgreesWithAMap checks that a store loses a value only to make a place for a new key,
// and then an expired one if it has any.
func TestStoreAgreesWithAMap(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		limit := rapid.IntRange(1, 12).Draw(t, "limit")
		keys := rapid.IntRange(0, 2*limit)
		r, model := newReader(limit), map[int]*entry[int]{}
		expired := func(e *entry[int]) bool { return r.now.Sub(e.storedAt) >= time.Hour }
		put := func(t *rapid.T) {
			key := keys.Draw(t, "key")
			anyExpired := false
			for _, e := range model {
				anyExpired = anyExpired || expired(e)
			}
			model[key] = &entry[int]{storedAt: r.now}
			r.put(key, model[key])
			if len(model) <= limit {
				return
			}
			for other, e := range model {
				if other == key || r.peek(other) != nil {
					continue
				}
				if anyExpired && !expired(e) {
					t.Fatalf("key %d has left before an expired one", other)
				}
				delete(model, other)
				return
			}
			t.Fatal("no other key has left")
		}
		t.Repeat(map[string]func(*rapid.T){
			"put":    put,
			"putToo": put, // The store should often be full.
			"get":    func(t *rapid.T) { r.get(keys.Draw(t, "key")) },
			"wait":   func(*rapid.T) { r.wait(20 * time.Minute) },
			"remove": func(t *rapid.T) {
				key := keys.Draw(t, "key")
				r.remove(key)
				delete(model, key)
			},
			"": func(t *rapid.T) {
				for key, e := range model {
					if r.peek(key) != e {
						t.Fatalf("key %d has lost its value", key)
					}
				}
				for _, n := range []int{r.size(), r.byAge.len, r.ordinary.len + r.popular.len} {
					if n != len(model) {
						t.Fatalf("%d values, want %d", n, len(model))
					}
				}
				if n := len(r.evicted.places); n > limit/2 {
					t.Fatalf("%d evicted keys are remembered", n)
				}
			},
		})
	})
}

func TestAHitOnARemovedSlotIsIgnored(t *testing.T) {
	r := newReader(1)
	r.load(1)
	found := r.find(1)
	r.remove(1)
	r.recordHit(found)
	if n := r.ordinary.len + r.popular.len; n != 0 {
		t.Errorf("%d slots are queued", n)
	}
}

func TestHitsThatReorderTheStoreAllocateNothing(t *testing.T) {
	keys := make([]string, 100)
	c, _ := New(func(_ context.Context, key string) (string, error) { return key, nil }, Config{FreshFor: time.Hour, MaxEntries: len(keys)})
	for i := range keys {
		keys[i] = strconv.Itoa(i)
		c.Get(t.Context(), keys[i])
	}
	readAll := func() {
		for _, key := range keys {
			c.Get(t.Context(), key)
		}
	}
	if n := testing.AllocsPerRun(10, readAll); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestLifetimeDoesNotOverflow(t *testing.T) {
	if got := lifetime(&Config{FreshFor: sec, StaleFor: math.MaxInt64}); got != math.MaxInt64 {
		t.Errorf("got %v", got)
	}
}
