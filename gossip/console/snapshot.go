package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
)

const (
	snapshotInterval = time.Second // minimum time between two snapshots
	maxListed        = 512         // limit on members, and on endpoints, in a snapshot
	maxDecisions     = 200         // limit on decisions in a snapshot
	maxServing       = 3           // limit on a service's serving endpoints in a truncated snapshot
	allDecisions     = math.MaxInt
	maxLoadAge       = 3 * time.Second // older loads are not shown
)

// snapshot is everything that the page shows.
type snapshot struct {
	Seq              uint64                 `json:"seq"`
	At               time.Time              `json:"at"`
	Cluster          string                 `json:"cluster"`
	Zone             string                 `json:"zone"`
	Health           diagnostics.Health     `json:"health"`
	Members          []diagnostics.Member   `json:"members"`
	MembersLeftOut   int                    `json:"members_left_out"`
	Services         []inspect.Service      `json:"services"`
	Endpoints        []endpoint             `json:"endpoints"`
	EndpointsLeftOut int                    `json:"endpoints_left_out"`
	Decisions        []diagnostics.Decision `json:"decisions"`
	Budgets          []diagnostics.Budget   `json:"budgets"`
	Queues           []diagnostics.Queue    `json:"queues"`
	Active           []model.Active         `json:"active"`
	Quotas           []quota                `json:"quotas"`
	overrides
	Writable       bool              `json:"writable"`
	Signs          bool              `json:"signs"`
	HistoryWithout int               `json:"history_without"`
	Incidents      int               `json:"incidents"`
	Ongoing        []gossip.Incident `json:"ongoing_incidents"`
	LastIncident   string            `json:"last_incident,omitempty"`
}

// endpoint is an endpoint with its load, the last decision about it and the aggregators' verdicts.
type endpoint struct {
	diagnostics.Endpoint
	Load     *load                 `json:"load"`
	Last     *diagnostics.Decision `json:"last"`
	Verdicts []diagnostics.Verdict `json:"verdicts"`
}

// load is a diagnostics.Point without its time.
type load struct {
	AdmitRatio float64 `json:"phi"`
	Wanted     float64 `json:"wanted"`
	OK         float64 `json:"ok"`
	Failed     float64 `json:"failed"`
	Rejected   float64 `json:"rejected"`
	Retries    float64 `json:"retries"`
	Demand     float64 `json:"demand"`
}

// buildSnapshot collects the member's state, and truncates long lists.
func buildSnapshot(c diagnostics.View, seq uint64, now time.Time) *snapshot {
	decisions := c.Decisions(allDecisions)
	s := &snapshot{
		Seq: seq, At: now, Cluster: c.Name(), Zone: c.Zone(), Health: c.Health(),
		Members: list(c.Members()), Services: list(c.Services()), Ongoing: list(c.OngoingIncidents()), Endpoints: list(endpoints(c, decisions)),
		Decisions: list(decisions[:min(len(decisions), maxDecisions)]), Budgets: list(c.Budgets()), Quotas: quotas(c), overrides: listOverrides(c.Overrides()),
		Queues: list(c.Queues()), Active: list(c.Active()), HistoryWithout: c.History("", now).Without,
	}
	for i := range s.Ongoing {
		s.Ongoing[i].Course = nil
	}
	if all := c.Incidents(); len(all) > 0 {
		s.Incidents = len(all)
		s.LastIncident = all[0].ID
	}
	if n := len(s.Members) - maxListed; n > 0 {
		s.Members = s.Members[:maxListed]
		s.MembersLeftOut = n
	}
	if n := len(s.Endpoints) - maxListed; n > 0 {
		slices.SortStableFunc(s.Endpoints, func(a, b endpoint) int { return cmp.Compare(a.sortKey(), b.sortKey()) })
		s.Endpoints = s.Endpoints[:maxListed]
		s.EndpointsLeftOut = n
		for i := range s.Services {
			status := &s.Services[i]
			status.Endpoints = status.Endpoints[:0]
			status.Serving = status.Serving[:min(len(status.Serving), maxServing)]
		}
	}
	return s
}

// sortKey is 0 for an endpoint that is unhealthy or restricted, and otherwise 1.
func (e *endpoint) sortKey() int {
	unhealthy := e.Cause != "" || e.OwnPathBroken
	restricted := e.DecidedBy != "local" || e.AdmitRatio < 1 || e.Breaker != "closed"
	bypassed := e.Pushback > 0 || e.Ejection.Share > 0
	if unhealthy || restricted || bypassed {
		return 0
	}
	return 1
}

// endpoints returns the endpoints that the member uses, sorted by service and name.
func endpoints(c diagnostics.View, decisions []diagnostics.Decision) []endpoint {
	type key struct{ service, endpoint string }
	last := map[key]*diagnostics.Decision{}
	for i := range slices.Backward(decisions) { // oldest first, so that the newest stays in the map
		if d := &decisions[i]; d.Ejection == nil { // ejections are shown in Endpoint.Ejection instead
			last[key{d.Service, d.Endpoint}] = d
		}
	}
	loads := map[key]*load{}
	for _, s := range c.History("", time.Now().Add(-maxLoadAge)).Series {
		if n := len(s.Points); n > 0 {
			p := &s.Points[n-1]
			loads[key{s.Service, s.Endpoint}] = &load{p.AdmitRatio, p.Wanted, p.OK, p.Failed, p.Rejected, p.Retries, p.Demand}
		}
	}
	verdicts := map[key][]diagnostics.Verdict{}
	for _, v := range c.Verdicts() {
		k := key{v.Service, v.Endpoint}
		verdicts[k] = append(verdicts[k], v)
	}
	var all []endpoint
	for _, e := range c.Endpoints() {
		k := key{e.Service, e.Name}
		all = append(all, endpoint{e, loads[k], last[k], list(verdicts[k])})
	}
	return all
}

// snapshotCache builds and caches the snapshots that all viewers share.
type snapshotCache struct {
	c        diagnostics.View
	writable bool // overrides may be placed here
	signs    bool // this console signs overrides itself

	mu   sync.Mutex
	last *encodedSnapshot
	seq  uint64
}

// encodedSnapshot is a snapshot that is ready to be sent. It is immutable.
type encodedSnapshot struct {
	seq   uint64
	at    time.Time
	body  []byte // JSON
	event []byte // the same as a server-sent event
}

// get returns the cached snapshot, or builds a new one if that is snapshotInterval old.
func (b *snapshotCache) get() (*encodedSnapshot, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.last != nil && now.Sub(b.last.at) < snapshotInterval {
		return b.last, nil
	}
	next := buildSnapshot(b.c, b.seq+1, now)
	next.Writable, next.Signs = b.writable, b.signs
	body, err := json.Marshal(next)
	if err != nil {
		return nil, err
	}
	b.seq++
	b.last = &encodedSnapshot{seq: b.seq, at: now, body: body, event: fmt.Appendf(nil, "event: snapshot\nid: %d\ndata: %s\n\n", b.seq, body)}
	return b.last, nil
}

func (h *handler) snapshot(w http.ResponseWriter, _ *http.Request) {
	s, err := h.snapshots.get()
	if err != nil {
		h.fail(w, err)
		return
	}
	write(w, s.body)
}

func (h *handler) decisions(w http.ResponseWriter, r *http.Request) {
	service := r.URL.Query().Get("service")
	n := maxDecisions
	if service != "" {
		n = allDecisions
	}
	all := h.c.Decisions(n)
	if service != "" {
		all = slices.DeleteFunc(all, func(d diagnostics.Decision) bool { return d.Service != service })
	}
	h.json(w, list(all))
}
