package lastgood

import "hash/maphash"

// ghosts remembers the keys that were evicted last, like the ghost queues of ARC and S3-FIFO. It
// keeps only their hashes, because a key may be large, and a collision only makes a value popular.
type ghosts[K comparable] struct {
	limit  int
	seed   maphash.Seed
	places map[uint64]*link[ghost]
	order  queue[ghost] // the earliest eviction first
}

type ghost struct {
	hash   uint64
	usedAt uint64 // the store's clock at the last use of the key
}

func newGhosts[K comparable](limit int) ghosts[K] {
	return ghosts[K]{limit: limit, seed: maphash.MakeSeed(), places: map[uint64]*link[ghost]{}}
}

// add remembers a key, and forgets the earliest one beyond the limit.
func (g *ghosts[K]) add(key K, usedAt uint64) {
	hash := maphash.Comparable(g.seed, key)
	g.forget(hash) // Another key may have the same hash.
	place := new(link[ghost])
	g.places[hash] = place
	g.order.push(place, ghost{hash: hash, usedAt: usedAt})
	if g.order.len > g.limit {
		g.forget(g.order.front().hash)
	}
}

// take forgets a key. It returns the key's last use, and whether it was remembered.
func (g *ghosts[K]) take(key K) (usedAt uint64, ok bool) {
	hash := maphash.Comparable(g.seed, key)
	place, ok := g.places[hash]
	if !ok {
		return 0, false
	}
	g.forget(hash)
	return place.item.usedAt, true
}

func (g *ghosts[K]) forget(hash uint64) {
	if place, ok := g.places[hash]; ok {
		g.order.remove(place)
		delete(g.places, hash)
	}
}
