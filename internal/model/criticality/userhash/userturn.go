// Package userhash draws the turn of each user: whose calls go first while only a part of them may.
package userhash

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// turnLasts is how long a user keeps a turn. Otherwise a long incident would always hit the same users.
const turnLasts = time.Hour

// turns is the secret from which the turns of users follow. Who knows it can choose a name that comes first.
var turns atomic.Pointer[[sha256.Size]byte]

func init() {
	var own [sha256.Size]byte
	rand.Read(own[:])
	turns.Store(&own)
}

// Share gives users the same turns in all processes that have the same key. Without it they have others in each process.
func Share(key []byte) {
	secret := sha256.Sum256(append([]byte("murmuration turns\x00"), key...))
	turns.Store(&secret)
}

// Of returns the turn of a user at a time.
func Of(user string, at time.Time) criticality.Turn {
	b := make([]byte, 0, 128)
	b = append(b, turns.Load()[:]...)
	b = binary.BigEndian.AppendUint64(b, uint64(at.Unix()/int64(turnLasts/time.Second)))
	sum := sha256.Sum256(append(b, user...))
	return criticality.DrawnTurn(binary.BigEndian.Uint32(sum[:]))
}
