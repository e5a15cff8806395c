package monitor

import (
	"fmt"
	"slices"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/internal/monitor/labels"
)

const timeOfDay = "15:04:05"

// trouble is what is wrong with a service.
type trouble struct {
	cause   model.Cause // from the service's status; empty if calls have spilled over, or if it is unknown
	spilled bool        // see census.spilled
	below   bool        // a service that it calls is to blame
	because []string    // that one, then the one that that has called; nil if nobody has named them
	reach   reach
}

// reach says how many of a service's pods are bad. It is 0 if that tells nothing.
type reach int

const (
	somePods reach = iota + 1
	allPods
)

func (t *trouble) like(other *trouble) bool {
	return (t.cause == other.cause || t.below) && t.spilled == other.spilled && t.below == other.below && slices.Equal(t.because, other.because) &&
		(t.reach == other.reach || t.reach == 0 || other.reach == 0)
}

// excuses reports whether a service is to blame that is further down than the one that the log has named.
func (t *trouble) excuses(said *trouble) bool {
	n := len(said.because)
	return len(t.because) > n && slices.Equal(t.because[:n], said.because)
}

// what says what is wrong, and where.
func (s *Service) what() trouble {
	t := s.fault()
	switch {
	case t.below || t.spilled || s.bad == 0:
		t.reach = 0
	case s.bad < s.pods:
		t.reach = somePods
	default:
		t.reach = allPods
	}
	return t
}

// fault takes the cause from the status of the service, and adds whether a downstream dependency is to blame.
func (s *Service) fault() trouble {
	c, cause := &s.recent, s.status(clock.Now()).Cause
	switch failures := c.silent + c.failed; {
	case s.spilled:
		return trouble{spilled: true}
	case s.said > 0 && (failures == 0 && !s.avoided || cause == ""): // no attempt has shown anything new
		return s.trouble
	case s.because != nil && 4*c.below >= failures: // calls that wait for the same dependency time out
		return trouble{cause: cause, below: true, because: s.because}
	case 2*c.below > failures, 2*c.silent >= failures && c.silent > 0 && s.below != nil:
		return trouble{cause: cause, below: true, because: s.below}
	}
	return trouble{cause: cause}
}

// Does returns the predicate of a sentence about an endpoint that was ejected for the fault f.
func Does(f model.Fault) string {
	return [...]string{"is degraded", "is failing", "is unresponsive", "is slow", "is degraded"}[min(f, model.LastFault+1)]
}

// sentence says what is wrong with a service, since when, and what that costs.
func (s *Service) sentence(w *Watcher, c *counts) string {
	t, where, pod := &s.trouble, "", ""
	state, since := "degraded", " since "+s.began.Format(timeOfDay)
	if t.cause != "" {
		state = t.cause.String()
	}
	switch {
	case t.spilled:
		return s.Name() + " has been " + state + since + ": " + s.status(clock.Now()).Summary + ". " + lostCalls(&c.calls)
	case t.below || s.pods < 2:
	case s.bad >= s.pods:
		where = " on both pods"
		if s.pods > 2 {
			where = fmt.Sprintf(" on all %d pods", s.pods)
		}
		if s.all > s.pods {
			where += " tried"
		}
	case s.bad > 0:
		where = fmt.Sprintf(" on %d of %d pods", s.bad, s.pods)
		if s.bad == 1 {
			pod = w.pod(s.worst.Name())
		}
	}
	return s.Name() + " has been " + state + where + since + Why(t.below, t.because, pod) + ". " + lostCalls(&c.calls)
}

// Why ends what is said of a service in trouble: a service below may be to blame, which often has a name, or a single pod.
func Why(below bool, names []string, pod string) string {
	switch {
	case names != nil:
		return causechain.Look(names)
	case below:
		return ", because of a downstream dependency, which its own log may name"
	case pod != "":
		return ": look at " + pod
	}
	return "; no downstream cause is known"
}

// pod returns what people call a pod, with its address.
func (w *Watcher) pod(address string) string {
	name := labels.Called(address)
	if name == "" && w.Cluster != nil {
		name, _ = w.Cluster.At(address)
	}
	if name == "" {
		return address
	}
	return name + " (" + address + ")"
}

// lostCalls says what became of calls.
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
