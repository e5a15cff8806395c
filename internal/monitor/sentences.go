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
	verb    string
	below   bool     // a service that it calls is to blame
	because []string // that one, then the one that that has called; nil if nobody has named them
	reach   reach
}

// reach says how many of a service's pods are bad. It is 0 if that tells nothing.
type reach int

const (
	somePods reach = iota + 1
	allPods
)

func (t *trouble) like(other *trouble) bool {
	return (t.verb == other.verb || t.below) && t.below == other.below && slices.Equal(t.because, other.because) &&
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
	case t.below || s.bad == 0:
		t.reach = 0
	case s.bad < s.pods:
		t.reach = somePods
	default:
		t.reach = allPods
	}
	return t
}

func (s *Service) fault() trouble {
	c := &s.recent
	hangs := c.ok < c.silent || s.bad > 0 && s.out >= s.bad // the answers may be those of pods that are well
	switch failures := c.silent + c.failed; {
	case s.said > 0 && failures == 0 && !s.avoided: // there have been no calls that tell anything else
		return s.trouble
	case s.because != nil && 4*c.below >= failures: // who waits for the same gets no answer
		return trouble{verb: "fails", below: true, because: s.because}
	case 2*c.below > failures:
		return trouble{verb: "fails", below: true, because: s.below}
	case 2*c.silent >= failures && c.silent > 0 && (hangs || s.below != nil):
		fault := model.FaultHangs
		if !hangs {
			fault = model.FaultSlow
		}
		return trouble{verb: Does(fault), below: s.below != nil, because: s.below}
	case c.failed > c.silent:
		return trouble{verb: "fails"}
	case s.avoided:
		return trouble{verb: Does(s.worst.Avoided(clock.Now()).Fault)}
	}
	return trouble{verb: Does(model.FaultSlow)}
}

// Does says what a service does with which something is wrong.
func Does(f model.Fault) string {
	return [...]string{"does badly", "fails", "hangs", "is slow", "does badly"}[min(f, model.LastFault+1)]
}

// sentence says what is wrong with a service, since when, and what that costs.
func (s *Service) sentence(w *Watcher, c *counts) string {
	t, where, pod := &s.trouble, "", ""
	switch {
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
	return s.Name() + " " + t.verb + where + " since " + s.began.Format(timeOfDay) + Why(t.below, t.because, pod) + ". " + lostCalls(c)
}

// Why ends what is said of a service in trouble: a service below may be to blame, which often has a name, or a single pod.
func Why(below bool, names []string, pod string) string {
	switch {
	case names != nil:
		return causechain.Look(names)
	case below:
		return ", because of a service that it calls: its log may name that one"
	case pod != "":
		return ": look at " + pod
	}
	return ", and no cause behind it is known"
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
func lostCalls(c *counts) string {
	lost := c.lost()
	text := fmt.Sprintf("%d of %d calls failed", lost, c.ok+lost)
	if n := c.refused(); n > 0 {
		text += fmt.Sprintf(", %d of them not sent", n)
	}
	switch waited := fmt.Sprintf("%d calls had to wait in the queue", c.queued); {
	case c.queued == 0:
		return text
	case lost == 0:
		return waited
	default:
		return text + "; " + waited
	}
}
