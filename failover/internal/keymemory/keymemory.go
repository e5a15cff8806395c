// Package keymemory remembers which server may have run the request with an idempotency key. A
// caller's own retry is a new call, and no other server would recognize it as a repetition.
package keymemory

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	// Capacity is how many of the latest keys are certain to be remembered. It applies separately to the
	// keys that have got a result and to the others, so that healthy traffic cannot displace a key that its
	// caller is about to retry. At most twice as many are kept, which takes about 5 MB in all.
	Capacity = 1 << 14

	// Lifetime is for how long a key is remembered after its last request. Providers commonly forget a
	// key after that time, so a longer one would protect nothing.
	Lifetime = 24 * time.Hour

	// OrphanLifetime replaces Lifetime for a key whose server has left the group. It covers the retries of
	// an SDK, and lets a job that keeps trying recover within a minute.
	OrphanLifetime = 45 * time.Second
)

// Key is the hash of an idempotency key, whose length is then of no concern.
type Key uint64

var seed = maphash.MakeSeed()

// Hash returns the Key for the value of an idempotency header.
func Hash(value string) Key { return Key(maphash.String(seed, value)) }

// Memory has the servers of recent keys. The zero value is empty, and it is safe for concurrent use.
type Memory[Server comparable] struct {
	mu       sync.Mutex
	open     recent[Server] // requests that are in flight or have failed
	finished recent[Server] // The response can still break, or get lost on its way to the caller.
}

type entry[Server comparable] struct {
	server   Server
	requests int           // those that are in flight or may have run
	last     time.Duration // when the latest one was sent, or has ended
}

// Server returns the server to which a key belongs, if it has one.
func (m *Memory[Server]) Server(now time.Duration, key Key) (_ Server, found bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	e, found := m.find(now, key)
	return e.server, found
}

// Claim records a request that is about to be sent to a server. If the key belongs to another one, it
// records nothing and returns false.
func (m *Memory[Server]) Claim(now time.Duration, key Key, server Server) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	e, found := m.find(now, key)
	if found && e.server != server {
		return false
	}
	m.finished.delete(key)
	m.open.put(key, entry[Server]{server: server, requests: e.requests + 1, last: now})
	return true
}

// Release withdraws the claim of a request that has not run. A key without claims may go to any server.
func (m *Memory[Server]) Release(key Key) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, keys := range []*recent[Server]{&m.open, &m.finished} {
		e, _ := keys.get(key)
		keys.delete(key)
		if e.requests > 1 {
			e.requests--
			keys.put(key, e)
		}
	}
}

// Finished records that a request with the key has got its result, so that a retry is unlikely.
func (m *Memory[Server]) Finished(now time.Duration, key Key) { m.end(now, key, &m.finished) }

// Failed records that a request with the key has ended without a result, and may have run.
func (m *Memory[Server]) Failed(now time.Duration, key Key) { m.end(now, key, &m.open) }

func (m *Memory[Server]) end(now time.Duration, key Key, to *recent[Server]) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e, found := m.open.get(key); found {
		e.last = now // The caller's retries begin now, however long the request has taken.
		m.open.delete(key)
		to.put(key, e)
	}
}

// ExpireOrphan forgets a key whose server has left the group, if its OrphanLifetime has passed.
func (m *Memory[Server]) ExpireOrphan(now time.Duration, key Key) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if e, _ := m.find(now, key); now-e.last >= OrphanLifetime {
		m.open.delete(key)
		m.finished.delete(key)
	}
}

func (m *Memory[Server]) find(now time.Duration, key Key) (entry[Server], bool) {
	e, found := m.open.get(key)
	if !found {
		e, found = m.finished.get(key)
	}
	if now-e.last > Lifetime {
		return entry[Server]{}, false
	}
	return e, found
}

// recent is a map in two generations. The older one is dropped when the newer one is full.
type recent[Server comparable] struct{ newer, older map[Key]entry[Server] }

func (r *recent[Server]) get(key Key) (entry[Server], bool) {
	if e, found := r.newer[key]; found {
		return e, true
	}
	e, found := r.older[key]
	return e, found
}

func (r *recent[Server]) put(key Key, e entry[Server]) {
	r.delete(key)
	if len(r.newer) == Capacity {
		r.older, r.newer = r.newer, nil
	}
	if r.newer == nil {
		r.newer = map[Key]entry[Server]{}
	}
	r.newer[key] = e
}

func (r *recent[Server]) delete(key Key) {
	delete(r.newer, key)
	delete(r.older, key)
}
