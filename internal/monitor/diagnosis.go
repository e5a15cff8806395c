package monitor

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/internal/monitor/labels"
)

const timeOfDay = "15:04:05"

// diagnosis describes what is wrong with a service.
type diagnosis struct {
	cause      model.Cause // from the service's status; empty if calls have spilled over, or if it is unknown
	spilled    bool        // see census.spilled
	downstream bool        // a downstream dependency causes the failures
	chain      []string    // its cause chain; nil if unknown
	extent     extent
	since      time.Time // when it began to hold
}

// extent is how many of a service's pods are unhealthy. It is 0 if that is unknown or irrelevant.
type extent int

const (
	somePods extent = iota + 1
	allPods
)

// matches reports whether two diagnoses are so similar that the second needs no log line.
func (t *diagnosis) matches(other *diagnosis) bool {
	if t.spilled != other.spilled {
		return false
	}
	if t.downstream != other.downstream || !slices.Equal(t.chain, other.chain) {
		return false // The responsibility has moved.
	}
	if !t.downstream && t.cause != other.cause {
		return false // The service itself fails in another way.
	}
	return t.extent == other.extent || t.extent == 0 || other.extent == 0
}

// extends reports whether t's cause chain continues the logged one to a dependency further
// downstream.
func (t *diagnosis) extends(logged *diagnosis) bool {
	n := len(logged.chain)
	return len(t.chain) > n && slices.Equal(t.chain[:n], logged.chain)
}

// startOf returns since when a diagnosis has held that was made in the tick that began at tickStart.
func (p *problem) startOf(is *diagnosis, tickStart time.Time) time.Time {
	switch {
	case p.ticks <= podRecentTicks: // The first diagnoses differ only because evidence is still arriving.
		return p.began
	case is.matches(&p.latest), p.latest.downstream && is.extends(&p.latest):
		return p.latest.since
	}
	return tickStart
}

// diagnose determines what is wrong with the service, and at how many of its pods.
func (s *Service) diagnose() diagnosis {
	t := s.diagnoseCause()
	switch {
	case t.downstream || t.spilled || s.bad == 0:
		t.extent = 0
	case s.bad < s.pods:
		t.extent = somePods
	default:
		t.extent = allPods
	}
	return t
}

// diagnoseCause takes the cause from the status of the service, and adds whether a downstream
// dependency is responsible.
func (s *Service) diagnoseCause() diagnosis {
	c := &s.recent
	cause := s.status(clock.Now()).Cause
	failures := c.timedOut + c.failed
	noNewEvidence := failures == 0 && !s.ejected || cause == ""
	switch {
	case s.spilled:
		return diagnosis{spilled: true}
	case s.lines > 0 && noNewEvidence:
		return s.diagnosis
	case s.responseChain != nil && 4*c.downstream >= failures: // calls that wait for the same dependency time out
		return diagnosis{cause: cause, downstream: true, chain: s.responseChain}
	case 2*c.downstream > failures, 2*c.timedOut >= failures && c.timedOut > 0 && s.gossipChain != nil:
		return diagnosis{cause: cause, downstream: true, chain: s.gossipChain}
	}
	return diagnosis{cause: cause}
}

// AgreedChain returns the cause chain that at least 80 % of the reports, and no fewer than least,
// support. It returns nil if there is none. A report of "payments" also supports "payments > bank",
// provided that the longer chain has at least half as many reports.
func AgreedChain(names map[string]uint64, least uint64) []string {
	var all, most uint64
	for _, n := range names {
		all += n
	}
	best := ""
	for name, own := range names {
		n := own
		for other, m := range names {
			if strings.HasPrefix(name, other+model.ChainSeparator) && m <= 2*own {
				n += m
			}
		}
		if n > most || n == most && name > best {
			best, most = name, n
		}
	}
	if best == "" || most < least || 5*most < 4*all {
		return nil
	}
	return strings.Split(best, model.ChainSeparator)
}

// FaultPhrase returns the predicate of a sentence about an endpoint that was ejected for the fault
// f.
func FaultPhrase(f model.Fault) string {
	return [...]string{"is degraded", "is failing", "is unresponsive", "is slow", "is degraded"}[min(f, model.LastFault+1)]
}

// sentence describes what is wrong with a service, since when, and how many calls are affected.
func (s *Service) sentence(w *Watcher, c *counts) string {
	t := &s.diagnosis
	var where, pod string
	state := "degraded"
	since := " since " + t.since.Format(timeOfDay)
	if t.cause != "" {
		state = t.cause.String()
	}
	switch {
	case t.spilled:
		return s.Name() + " has been " + state + since + ": " + s.status(clock.Now()).Summary + ". " + lostCalls(&c.calls)
	case t.downstream || s.pods < 2:
	case s.bad >= s.pods:
		where = " on both " + s.endpointsNoun()
		if s.pods > 2 {
			where = fmt.Sprintf(" on all %d %s", s.pods, s.endpointsNoun())
		}
		if s.all > s.pods {
			where += " tried"
		}
	case s.bad > 0:
		where = fmt.Sprintf(" on %d of %d %s", s.bad, s.pods, s.endpointsNoun())
		if s.bad == 1 {
			pod = w.podName(s.worst.Name())
		}
	}
	return s.Name() + " has been " + state + where + since + CauseSuffix(t.downstream, t.chain, pod) + ". " + lostCalls(&c.calls)
}

// CauseSuffix returns the end of a sentence about an unhealthy service. It names the responsible
// downstream dependency or the single unhealthy pod, as far as these are known.
func CauseSuffix(downstream bool, names []string, pod string) string {
	switch {
	case names != nil:
		return causechain.Hint(names)
	case downstream:
		return ", because of a downstream dependency, which its own log may name"
	case pod != "":
		return ": look at " + pod
	}
	return "; no downstream cause is known"
}

// podName returns the name of a pod with its address, or only the address if the name is unknown.
func (w *Watcher) podName(address string) string {
	name := labels.HostName(address)
	if name == "" && w.Cluster != nil {
		name, _ = w.Cluster.Peer(address)
	}
	if name == "" {
		return address
	}
	return name + " (" + address + ")"
}

// lostCalls describes how many calls failed or had to wait.
func lostCalls(c *model.CallCounts) string {
	lost := c.Failed
	text := fmt.Sprintf("%d of %d calls failed", lost, c.Succeeded+lost)
	if n := c.Rejected; n > 0 {
		text += fmt.Sprintf(", %d of them not sent", n)
	}
	switch waited := fmt.Sprintf("%d calls had to wait in the queue", c.Waited); {
	case c.Waited == 0:
		return text
	case lost == 0:
		return waited
	default:
		return text + "; " + waited
	}
}
