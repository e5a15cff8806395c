package middleware

import (
	"sync"
	"time"
)

// needed learns which services requests cannot do without. A server may ignore that a recommendation is
// missing. If it then fails by a fault of its own, the service for recommendations is not the reason, although
// the call to it has failed too.
type needed struct {
	mu    sync.Mutex
	known map[need]known
}

// known is what became of requests after such a failure.
type known struct {
	well  float64       // the share of them that got on
	spare time.Duration // until when the service is no reason for a failure; see longSpare
}

// need is a kind of failure that a request may or may not get over.
type need struct {
	service string
	lost    bool // see incoming.Failure
}

var needs needed

const (
	pace = .05 // the weight of a request
	most = 1 << 10

	mostly       = .5 // such a share of the requests that fail excuses the server
	nearlyAlways = .8 // and such a share has it name the service, since people act on that

	longSpare = time.Hour // for so long after nearly all got on without it; if all fail later, the server has rather got a bug
)

// learn takes in whether a request has failed after such a failure. It returns which share of the requests
// did so before, and whether nearly all got on lately. Until there was a request, it assumes that all fail.
func (n *needed) learn(now time.Duration, of need, failed bool) (share float64, spare bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	k, seen := n.known[of]
	share, spare = 1-k.well, now < k.spare
	k.well *= 1 - pace
	if !failed {
		k.well += pace
	}
	if k.well > nearlyAlways {
		k.spare = now + longSpare
	}
	if n.known == nil || len(n.known) >= most && !seen {
		n.known = map[need]known{}
	}
	n.known[of] = k
	return share, spare
}
