package virtualtime

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
)

var shared source

func init() {
	if testing.Testing() { // benchmark commands link this package through nettest
		random.SetSource(&shared)
	}
}

// A source gives seeded numbers to the running bubble, and unseeded ones to goroutines in real time.
//
// Each instant of virtual time has its own sequence. With a single sequence, one additional draw
// that the scheduler causes would shift all later numbers.
type source struct {
	mu       sync.Mutex
	key      [32]byte
	instant  time.Duration // that sequence belongs to
	sequence rand.ChaCha8
}

func (s *source) seed(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.key, s.instant = sha256.Sum256([]byte(text)), 0
}

func (s *source) Uint64() uint64 {
	now := clock.Now()
	if now >= clock.MinRealTime {
		return rand.Uint64()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now != s.instant {
		s.instant = now
		binary.LittleEndian.PutUint64(s.key[:], uint64(now))
		s.sequence.Seed(s.key)
	}
	return s.sequence.Uint64()
}
