package gossip

import (
	"fmt"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/memberlistlog"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

const (
	lateTickDelay  = 100 * time.Millisecond // tick delay above which trust falls
	zeroTrustDelay = time.Second            // tick delay at which trust reaches 0
)

// trustOf returns the trust, from 0 to 1, that follows from the longest delay of a tick.
func trustOf(delay time.Duration) float64 {
	return 1 - min(max(float64(delay-lateTickDelay)/float64(zeroTrustDelay-lateTickDelay), 0), 1)
}

// modeInputs holds everything that the mode depends on.
type modeInputs struct {
	left      bool
	members   int
	trust     float64
	delay     time.Duration
	endpoints int // endpoints in use
	uncovered int // endpoints in use with fewer than two fresh verdicts
	alone     standaloneCauses

	noDatagram bool // no datagram of this cluster has arrived yet; this affects only the log
}

// evaluate returns the mode that the inputs call for, and the reason for it.
func (s *modeInputs) evaluate() (Mode, string) {
	switch {
	case s.left:
		return ModeAlone, "this member has left the cluster; working with local rules"
	case s.members < 2:
		return ModeAlone, s.alone.reason() + "; working with local rules"
	case s.trust < 0.5:
		return ModeDegraded, fmt.Sprintf("this process runs up to %v late; most likely it has too little CPU, or Config.Logger or one of Config.Hooks blocks", s.delay.Round(time.Millisecond))
	case s.uncovered > 0:
		return ModeDegraded, fmt.Sprintf("for %d of %d endpoints in use, fewer than two recent decisions of the cluster have arrived; this process decides about those by itself", s.uncovered, s.endpoints)
	}
	return ModeCoordinated, fmt.Sprintf("%d members", s.members)
}

// standaloneCauses holds the facts that can explain why a member has no peer.
type standaloneCauses struct {
	seeds           []string
	tried           bool // a round of joining has ended, or there are no seeds
	hadPeer         bool // the member has had a peer
	last            round
	decrypt, labels uint64
}

// misconfigured reports whether another member was reached, but has other keys or another cluster name.
func (s *standaloneCauses) misconfigured() bool {
	if s.decrypt > 0 || s.labels > 0 {
		return true
	}
	if s.last.err == nil {
		return false
	}
	trouble := memberlistlog.Classify(trimMultiError(s.last.err))
	return trouble == memberlistlog.Key || trouble == memberlistlog.Label || trouble == memberlistlog.HungUp
}

func (s *standaloneCauses) reason() string {
	var why []string
	at := strings.Join(s.seeds, ", ")
	switch {
	case s.hadPeer && s.last.err == nil:
		why = append(why, "all the other members are gone")
	case len(s.seeds) == 0:
		why = append(why, "no seeds are configured and no other member has joined")
	case !s.tried:
		why = append(why, "the seeds "+at+" have not responded yet")
	case s.last.err != nil:
		why = append(why, "no peer responds at these seeds: "+at+joinHint(s.last.err))
	case s.last.tried == 0:
		why = append(why, "the seeds "+at+" resolve only to this member")
	default:
		why = append(why, "no other member is alive")
	}
	if s.decrypt > 0 {
		why = append(why, fmt.Sprintf("%d packets or connections could not be decrypted with Keys", s.decrypt))
	}
	if s.labels > 0 {
		why = append(why, fmt.Sprintf("%d packets or connections named another cluster than Config.Cluster, or none", s.labels))
	}
	return strings.Join(why, "; ")
}

// trimMultiError returns the text of err without the prefix that memberlist adds to a single error.
func trimMultiError(err error) string {
	return strings.TrimSpace(strings.TrimPrefix(err.Error(), "1 error occurred:\n\t* "))
}

// joinHint describes a failed attempt to join, with its likely cause and what to check.
func joinHint(err error) string {
	text := trimMultiError(err)
	switch trouble := memberlistlog.Classify(text); {
	case strings.Contains(text, "remote state is not encrypted"): // also true of a server that is not a member
		return " (a seed does not encrypt: compare Keys, and check that this is the port of a member's Bind, not one for HTTP; " + text + ")"
	case trouble == memberlistlog.Key:
		return " (a seed and this member share no key: compare Keys; " + text + ")"
	case trouble == memberlistlog.Label, trouble == memberlistlog.HungUp:
		return " (a seed closes the connection without a response: compare Cluster, and check that a member listens there; " + text + ")"
	case strings.Contains(text, "does not respond"), strings.Contains(text, "i/o timeout") && strings.Contains(text, "dial tcp"):
		return " (" + text + ": check that a member runs there, and that firewalls let this host reach its port, TCP and UDP)"
	case strings.Contains(text, "connection refused"):
		return " (" + text + ": nothing listens there, or a firewall refuses)"
	default:
		return " (" + text + ")"
	}
}

// aggregatorCount returns how many aggregators an endpoint has in a cluster of the given size.
func aggregatorCount(members int) int { return min(members, quorum.Aggregators) }
