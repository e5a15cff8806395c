package monitor

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync/atomic"
)

// Member is whose records they are.
type Member struct {
	Name    string
	records atomic.Uint64 // how many there have been
}

// NewName returns up to 64 bytes of the host's name, with a random suffix. The name is unique to this start, so that a restarted
// process is a new member and not in conflict with the old one.
func NewName() string {
	host, _ := os.Hostname() // which is empty after an error
	host = strings.Map(func(r rune) rune {
		if strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._", r) {
			return r
		}
		return '-'
	}, host)
	return fmt.Sprintf("%.64s-%016x", cmp.Or(host, "member"), rand.Uint64())
}
