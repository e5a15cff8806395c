// Package culprit decides where failures begin. Find does so for the calls of one process to one
// service, and every view takes its result: the status, the log, errors and incident records. Roots
// joins those results from all members into the root causes of a cluster.
//
// All functions are pure. No result changes what a call does.
package culprit

import (
	"slices"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// Evidence is what a process has recently observed of a service whose calls fail or wait, or which has
// an unhealthy endpoint.
type Evidence struct {
	Service   string
	Failed    model.FailedAttempts
	Endpoints []Endpoint
	Spike     bool            // this process sends several times its usual traffic, and the service is overloaded or fails
	Serves    bool            // the service still serves some requests
	Previous  inspect.Culprit // the result for the evidence of a moment ago
}

// Endpoint is the evidence about one endpoint.
type Endpoint struct {
	Name  string
	State State
	Spare bool // the process prefers other endpoints

	Responses []inspect.Blame // the cause chains in its failed responses
	Named     []string        // the services that those have named, over a longer time
	Announced []string        // the cause chain that its own process publishes by gossip

	OwnPath    bool // other members reach it, but this one does not
	OthersFail bool // the cluster has seen the attempts of other members fail there too
}

// State says how the attempts at an endpoint end.
type State uint8

// The states.
const (
	Unknown  State = iota // it has had no recent attempt
	Working               // attempts succeed, although other endpoints may have begun to fail
	Reliable              // many have succeeded in a row since then
	Affected              // a significant share fails, such as all attempts of one route
	Faulty                // most fail, or calls avoid it
)

// minOwnFailures is how many failed attempts without a cause chain make a former victim the culprit.
const minOwnFailures = 3

// Find returns the culprit. The first rule that applies decides.
func Find(v *Evidence) inspect.Culprit {
	c := takeCensus(v)
	chain, downstream := dependency(v, &c)
	noAttemptFailed := v.Failed == model.FailedAttempts{}
	tooFewToTell := v.Failed.TimedOut+v.Failed.Other+v.Failed.Throttled < minOwnFailures
	failsAfterOutage := v.Previous.Kind == inspect.CulpritDependency && !noAttemptFailed
	switch {
	case c.ownPath:
		return inspect.Culprit{Kind: inspect.CulpritNetworkPath}
	case floods(v): // A flooded service can overload its dependencies, or leave them no time.
		return inspect.Culprit{Kind: inspect.CulpritFlood}
	case (downstream || failsAfterOutage) && c.siblingsReachDependencies(&v.Previous):
		return inspect.Culprit{Kind: inspect.CulpritEndpoint, Endpoint: c.onlyFaulty.Name}
	case len(chain) > 0:
		return inspect.Culprit{Kind: inspect.CulpritDependency, Chain: chain}
	case noAttemptFailed && c.unwell == 0: // The calls have had too little time, or have waited for a quota.
		return inspect.Culprit{}
	case tooFewToTell && v.Previous.Kind == inspect.CulpritDependency: // The outage ends, or calls avoid the endpoints.
		return v.Previous
	case downstream:
		return inspect.Culprit{Kind: inspect.CulpritDependency}
	case v.Previous.Kind == inspect.CulpritNetworkPath && v.Failed.Other == 0 && !c.othersFail: // Verdicts come only every few seconds.
		return v.Previous
	case c.onlyFaulty != nil && (c.otherWorks || v.Previous.Endpoint == c.onlyFaulty.Name):
		return inspect.Culprit{Kind: inspect.CulpritEndpoint, Endpoint: c.onlyFaulty.Name}
	}
	return inspect.Culprit{Kind: inspect.CulpritService}
}

// floods reports whether this process floods the service. One that serves no request when the spike begins
// has another fault, which may have caused the spike.
func floods(v *Evidence) bool {
	return v.Spike && (v.Serves || v.Previous.Kind == inspect.CulpritFlood)
}

// census sums up the endpoints of a service.
type census struct {
	unwell     int       // endpoints that are Affected or Faulty
	onlyFaulty *Endpoint // set if it is Faulty, and no other endpoint is unwell

	// These are about the other endpoints than onlyFaulty. A sibling is one that the process prefers just as much.
	otherWorks, siblingIsReliable, otherSharesDependency bool

	ownPath    bool // most unwell endpoints fail only for this process
	othersFail bool
}

func takeCensus(v *Evidence) (c census) {
	ownPaths := 0
	for i := range v.Endpoints {
		e := &v.Endpoints[i]
		c.othersFail = c.othersFail || e.OthersFail
		if e.State < Affected && !e.OwnPath {
			continue
		}
		c.unwell++
		if e.OwnPath {
			ownPaths++
		}
		if e.State == Faulty {
			c.onlyFaulty = e
		}
	}
	c.ownPath = ownPaths > 0 && 2*ownPaths >= c.unwell
	if c.unwell != 1 || c.onlyFaulty == nil {
		c.onlyFaulty = nil
		return c
	}
	for i := range v.Endpoints {
		e := &v.Endpoints[i]
		if e == c.onlyFaulty {
			continue
		}
		c.otherWorks = c.otherWorks || e.State >= Working
		c.siblingIsReliable = c.siblingIsReliable || e.State == Reliable && e.Spare == c.onlyFaulty.Spare
		c.otherSharesDependency = c.otherSharesDependency || mayShareDependency(e, c.onlyFaulty)
	}
	return c
}

// mayShareDependency reports whether a sibling has named a dependency that may explain the faulty endpoint too.
func mayShareDependency(sibling, faulty *Endpoint) bool {
	if len(faulty.Named) == 0 { // A server that waits for its dependency sends no response.
		return len(sibling.Named) > 0
	}
	return slices.ContainsFunc(sibling.Named, func(service string) bool { return slices.Contains(faulty.Named, service) })
}

// siblingsReachDependencies reports whether only one endpoint has trouble with the suspected dependency.
func (c *census) siblingsReachDependencies(previous *inspect.Culprit) bool {
	switch {
	case c.onlyFaulty == nil, c.otherSharesDependency:
		return false
	case len(c.onlyFaulty.Announced) > 0: // A member that finds its own network path broken announces none.
		return false
	}
	return c.siblingIsReliable || previous.Endpoint == c.onlyFaulty.Name
}

const (
	// minNamingResponses is how many responses must name a dependency. One may be about a single request.
	minNamingResponses = 2

	// maxFailuresPerResponse bounds the failures without a timeout that one naming response can explain.
	// Beyond that, the service fails without responding, as when it refuses connections.
	maxFailuresPerResponse = 4
)

// dependency reports whether a downstream dependency explains the failures, and returns its cause chain
// if that is known.
func dependency(v *Evidence, c *census) (chain []string, downstream bool) {
	var responses, announcements tally
	for i := range v.Endpoints {
		e := &v.Endpoints[i]
		for _, b := range e.Responses {
			responses.add(v.Service, b.Services, b.Responses)
		}
		if e.State >= Affected && len(e.Announced) > 0 {
			announcements.add(v.Service, e.Announced, 1)
		}
	}
	mostName := responses.named >= minNamingResponses && responses.named > responses.own
	if mostName && responses.named*maxFailuresPerResponse >= v.Failed.Other {
		return responses.mostSupported(), true
	}
	// A server that waits for its dependency sends no response, and one that the breaker protects gets no request.
	responsesMissing := v.Failed.TimedOut >= v.Failed.Other-v.Failed.Downstream
	mostAnnounce := announcements.named > 0 && 2*announcements.named >= uint64(c.unwell)
	if responsesMissing && mostAnnounce && responses.own < minNamingResponses {
		return announcements.mostSupported(), true
	}
	return nil, 2*v.Failed.Downstream > v.Failed.Other+v.Failed.TimedOut
}

// minAdmissions is how many responses must admit a fault.
const minAdmissions = 5

// AdmitsFault reports whether a third of the given failed responses say that none of the server's own
// calls has failed. The server then has a fault of its own, even if a dependency fails too.
func AdmitsFault(responses []inspect.Blame) bool {
	var t tally
	for _, b := range responses {
		t.add("", b.Services, b.Responses)
	}
	return t.own >= minAdmissions && 2*t.own >= t.named
}

// tally counts the cause chains that a service reports.
type tally struct {
	chains []inspect.Blame
	named  uint64 // reports that name a dependency
	own    uint64 // reports that name none
}

// maxChains bounds the work for a service whose many endpoints report different chains.
const maxChains = 64

// add counts a report by a service. A chain that leads back to the service names no dependency.
func (t *tally) add(service string, chain []string, n uint64) {
	if len(chain) == 0 || slices.Contains(chain, service) {
		t.own += n
		return
	}
	t.named += n
	i := slices.IndexFunc(t.chains, func(b inspect.Blame) bool { return slices.Equal(b.Services, chain) })
	if i >= 0 {
		t.chains[i].Responses += n
	} else if len(t.chains) < maxChains {
		t.chains = append(t.chains, inspect.Blame{Services: chain, Responses: n})
	}
}

// maxShortReports is how many reports that end at a service one report can outweigh that leads on from there.
const maxShortReports = 4

// mostSupported returns the chain with the most support. Chains that end at the same service support
// each other. A report of "payments" also supports "payments > bank", because a call that has timed out
// or was rejected brings no chain.
func (t *tally) mostSupported() []string {
	var best inspect.Blame
	var most uint64
	for _, b := range t.chains {
		var support uint64
		for _, other := range t.chains {
			sameEnd := last(other.Services) == last(b.Services)
			onTheWay := slices.Contains(b.Services, last(other.Services)) && other.Responses <= maxShortReports*b.Responses
			if sameEnd || onTheWay {
				support += other.Responses
			}
		}
		if support > most || support == most && ranksHigher(b, best) {
			best = b
			most = support
		}
	}
	return best.Services
}

// ranksHigher orders chains with equal support, so that the result does not depend on their order.
func ranksHigher(a, b inspect.Blame) bool {
	if a.Responses != b.Responses {
		return a.Responses > b.Responses
	}
	return slices.Compare(a.Services, b.Services) < 0
}

func last(services []string) string { return services[len(services)-1] }
