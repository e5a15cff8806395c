// Package userhash computes a keyed hash of a user's name, which changes every hour. The hash
// determines whose calls are admitted first during load shedding.
package userhash

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// rotationPeriod is how long a user keeps a hash. Without rotation, a long incident would always
// affect the same users.
const rotationPeriod = time.Hour

// hashKey is the key of the hash. It must be secret, or a user could choose a name that is admitted
// first.
var hashKey atomic.Pointer[[sha256.Size]byte]

func init() {
	var own [sha256.Size]byte
	rand.Read(own[:])
	hashKey.Store(&own)
}

// Share derives the hash key from key, so that all processes with the same key rank users alike.
// Until it is called, each process uses a random key.
func Share(key []byte) {
	secret := sha256.Sum256(append([]byte("murmuration turns\x00"), key...))
	hashKey.Store(&secret)
}

// Of returns the hash of a user at the given time.
func Of(user string, at time.Time) criticality.UserHash {
	b := make([]byte, 0, 128)
	b = append(b, hashKey.Load()[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(at.Unix()/int64(rotationPeriod/time.Second)))
	sum := sha256.Sum256(append(b, user...))
	return criticality.UserHashOf(binary.BigEndian.Uint32(sum[:]))
}
