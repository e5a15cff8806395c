package gossip

import (
	"fmt"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/memberlistlog"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

const (
	lateFrom = 100 * time.Millisecond // the delay of a tick from which on trust falls
	lateTo   = time.Second            // the delay at which no trust is left
)

// trustOf returns the trust, from 0 to 1, that follows from the longest delay of a tick.
func trustOf(delay time.Duration) float64 {
	return 1 - min(max(float64(delay-lateFrom)/float64(lateTo-lateFrom), 0), 1)
}

// situation holds everything that the mode depends on.
type situation struct {
	left      bool
	members   int
	trust     float64
	delay     time.Duration
	endpoints int // endpoints in use
	short     int // endpoints in use with fewer than two fresh verdicts
	alone     whyAlone
}

// judge returns the mode that fits the situation, and the reason for it.
func (s *situation) judge() (Mode, string) {
	switch {
	case s.left:
		return ModeAlone, "this member has left the cluster; working with local rules"
	case s.members < 2:
		return ModeAlone, s.alone.reason() + "; working with local rules"
	case s.trust < .5:
		return ModeDegraded, fmt.Sprintf("this process runs up to %v late; most likely it has too little CPU, or Config.Logger or one of Config.Hooks blocks", s.delay.Round(time.Millisecond))
	case s.short > 0:
		return ModeDegraded, fmt.Sprintf("for %d of %d endpoints in use, fewer than two recent decisions of the cluster have arrived; this process decides about those by itself", s.short, s.endpoints)
	}
	return ModeCoordinated, fmt.Sprintf("%d members", s.members)
}

// whyAlone holds what can explain why a member has no peer.
type whyAlone struct {
	seeds           []string
	tried           bool // a round of joining has ended, or there is nobody to join
	met             bool // there has been another member
	last            round
	decrypt, labels uint64
}

func (s *whyAlone) reason() string {
	var why []string
	at := strings.Join(s.seeds, ", ")
	switch {
	case s.met && s.last.err == nil:
		why = append(why, "all the other members are gone")
	case len(s.seeds) == 0:
		why = append(why, "no seeds are configured and no other member has joined")
	case !s.tried:
		why = append(why, "the seeds "+at+" have not answered yet")
	case s.last.err != nil:
		why = append(why, "no peer answers at these seeds: "+at+hint(s.last.err))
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

// unlisted returns the text of an error without what memberlist puts in front of a single one.
func unlisted(err error) string {
	return strings.TrimSpace(strings.TrimPrefix(err.Error(), "1 error occurred:\n\t* "))
}

// hint adds to a failed attempt to join what it most likely means and what to check.
func hint(err error) string {
	text := unlisted(err)
	switch trouble := memberlistlog.Classify(text); {
	case strings.Contains(text, "remote state is not encrypted"): // what else answers there does not encrypt either
		return " (a seed does not encrypt: compare Keys, and check that this is the port of a member's Bind, not one for HTTP; " + text + ")"
	case trouble == memberlistlog.Key:
		return " (a seed and this member share no key: compare Keys; " + text + ")"
	case trouble == memberlistlog.Label, trouble == memberlistlog.HungUp:
		return " (a seed closes the connection without a response: compare Cluster, and check that a member listens there; " + text + ")"
	case strings.Contains(text, "does not answer"), strings.Contains(text, "i/o timeout") && strings.Contains(text, "dial tcp"):
		return " (" + text + ": check that a member runs there, and that firewalls let this host reach its port, TCP and UDP)"
	case strings.Contains(text, "connection refused"):
		return " (" + text + ": nothing listens there, or a firewall refuses)"
	default:
		return " (" + text + ")"
	}
}

// expected returns how many stewards an endpoint has in a cluster of that size.
func expected(members int) int { return min(members, quorum.Stewards) }
