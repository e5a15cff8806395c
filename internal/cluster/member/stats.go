package member

import (
	"errors"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// Drop is the reason why a well-formed message or row was ignored.
type Drop uint8

// The reasons to ignore a message or row.
const (
	DropStale      Drop = iota // not newer than what is held: replayed, repeated or late
	DropStranger               // the sender is not a live member
	DropNotSteward             // a verdict from a member that is not a steward of the service
	DropNotMine                // a report about a service that this member is not a steward of
	DropFull                   // there is no room for another service, endpoint or reporter
	DropPaced                  // nothing is; releases before this one limited requests for loans
	NumDrops
)

func (d Drop) String() string {
	return [...]string{"stale", "stranger", "not-steward", "not-mine", "full", "paced"}[d]
}

// Stats counts what a member has handled since it started.
type Stats struct {
	Received  uint64 // messages received
	Reports   uint64 // rows of reports taken in
	Verdicts  uint64 // rows of verdicts taken in
	Repeated  uint64 // rows of verdicts that were known already: gossip brings each several times
	Dropped   [NumDrops]uint64
	Malformed [wire.NumErrorKinds]uint64
}

// Drop counts a message or row that was ignored.
func (s *Stats) Drop(d Drop) { s.Dropped[d]++ }

func (s *Stats) malformed(err error) {
	var e *wire.Error
	if errors.As(err, &e) && int(e.Kind) < len(s.Malformed) {
		s.Malformed[e.Kind]++
		return
	}
	s.Malformed[0]++
}

// Stats returns the counts so far.
func (n *Member) Stats() Stats { return n.stats }
