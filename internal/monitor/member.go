package monitor

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/base/random"
)

// Member identifies the process in its incident records.
type Member struct {
	Name    string
	Program string        // empty without a cluster
	Addr    func() string // returns the gossip address, which can change; nil without a cluster
	records atomic.Uint64 // records emitted so far; numbers their IDs
}

// NewName returns up to 64 bytes of the host name, with a random suffix. The name is unique to each
// start, so that a restarted process joins as a new member and does not conflict with the old one.
func NewName() string {
	host, _ := os.Hostname() // empty after an error
	host = strings.Map(func(r rune) rune {
		if strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._", r) {
			return r
		}
		return '-'
	}, host)
	return fmt.Sprintf("%.64s-%016x", cmp.Or(host, "member"), random.Uint64())
}
