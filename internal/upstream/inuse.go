package upstream

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// InUse is a bounded table of named, reference-counted values, such as the endpoints of a service.
// An entry without users is removed by Forget, or at once if a new entry needs its slot. The
// owner's lock must guard the table.
type InUse[V any] struct {
	limit int
	all   []*Use[V] // by name
}

// Use is an entry of the table.
type Use[V any] struct {
	Name  string
	Value V

	users int           // includes users that never call Done
	since time.Duration // when the last user was done
}

// NewInUse returns a table that holds at most limit entries.
func NewInUse[V any](limit int) InUse[V] { return InUse[V]{limit: limit} }

func (t *InUse[V]) find(name string) (at int, found bool) {
	return slices.BinarySearchFunc(t.all, name, func(u *Use[V], name string) int { return strings.Compare(u.Name, name) })
}

// Take returns the entry with the given name and counts one more user. If there is none it creates
// one. When the table is full, the entry that has been unused for longest is removed and returned
// in evicted. If all entries are in use, Take returns nil.
func (t *InUse[V]) Take(name string, create func() V) (u *Use[V], evicted []*Use[V]) {
	at, found := t.find(name)
	if !found {
		if len(t.all) >= t.limit {
			evicted = t.evictOldest()
			if evicted == nil {
				return nil, nil
			}
			at, _ = t.find(name)
		}
		t.all = slices.Insert(t.all, at, &Use[V]{Name: name, Value: create()})
	}
	t.all[at].users++
	return t.all[at], evicted
}

// MoveTo moves an entry with its users to a table that has the same lock and no entry of that name.
// It makes space there as Take does, and returns false if there is none.
func (t *InUse[V]) MoveTo(to *InUse[V], u *Use[V]) (evicted []*Use[V], ok bool) {
	if len(to.all) >= to.limit {
		evicted = to.evictOldest()
		if evicted == nil {
			return nil, false
		}
	}
	t.forget(func(other *Use[V]) bool { return other == u })
	at, _ := to.find(u.Name)
	to.all = slices.Insert(to.all, at, u)
	return evicted, true
}

// Done releases one user's reference to the entry.
func (u *Use[V]) Done(now time.Duration) {
	u.users--
	u.since = now
}

// DoneOnce returns a function that calls Done with the owner's lock held. Further calls of it do nothing.
func (u *Use[V]) DoneOnce(owner *sync.Mutex) func() {
	done := false
	return func() {
		owner.Lock()
		defer owner.Unlock()
		if !done {
			done = true
			u.Done(clock.Now())
		}
	}
}

// evictOldest removes the entry that has been unused for longest, if there is one.
func (t *InUse[V]) evictOldest() []*Use[V] {
	var oldest *Use[V]
	for _, u := range t.all {
		if u.users == 0 && (oldest == nil || u.since < oldest.since) {
			oldest = u
		}
	}
	return t.forget(func(u *Use[V]) bool { return u == oldest })
}

// Forget removes the entries that have had no user since the given time, and returns them.
func (t *InUse[V]) Forget(since time.Duration) []*Use[V] {
	return t.forget(func(u *Use[V]) bool { return u.users == 0 && u.since <= since })
}

func (t *InUse[V]) forget(over func(*Use[V]) bool) (gone []*Use[V]) {
	t.all = slices.DeleteFunc(t.all, func(u *Use[V]) bool {
		if !over(u) {
			return false
		}
		gone = append(gone, u)
		return true
	})
	return gone
}

// Get returns the value with the given name, if there is one.
func (t *InUse[V]) Get(name string) (v V, ok bool) {
	at, found := t.find(name)
	if !found {
		return v, false
	}
	return t.all[at].Value, true
}

// All returns all entries by name. The caller must not change the slice, and may use it only
// while holding the owner's lock.
func (t *InUse[V]) All() []*Use[V] { return t.all }
