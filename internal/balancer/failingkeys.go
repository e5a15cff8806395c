package balancer

import "sync/atomic"

// FailingKeys remembers the affinity keys whose last attempt has failed, so that their calls can be
// balanced as if they had no key. A key may fail everywhere, as one with a corrupt record does. Its
// failures would otherwise gather at one endpoint, and get one healthy endpoint after another ejected.
//
// A key is forgotten at its next success, or when another displaces it, so an old failure costs one
// cache miss. The zero value is ready to use, and it is safe for concurrent use.
type FailingKeys struct{ slots [64]atomic.Uint64 }

func (f *FailingKeys) slot(key uint64) *atomic.Uint64 { return &f.slots[key%uint64(len(f.slots))] }

// Add records that an attempt with the key has failed.
func (f *FailingKeys) Add(key uint64) { f.slot(key).Store(key) }

// Has reports whether the last attempt with the key has failed. On a nil FailingKeys it returns false.
func (f *FailingKeys) Has(key uint64) bool { return f != nil && f.slot(key).Load() == key }

// Remove records that an attempt with the key has succeeded. On a nil FailingKeys it does nothing.
func (f *FailingKeys) Remove(key uint64) {
	if f.Has(key) { // The check spares healthy calls the write.
		f.slot(key).CompareAndSwap(key, 0)
	}
}
