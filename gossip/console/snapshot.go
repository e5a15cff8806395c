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
)

const (
	every        = time.Second // shortest time between two snapshots
	mostShown    = 512         // most members, and most endpoints, in a snapshot
	mostDecided  = 200         // most decisions in a snapshot
	mostServing  = 3           // most serving endpoints of a service in a snapshot that leaves out endpoints
	allDecisions = math.MaxInt
	loadIsOld    = 3 * time.Second // older loads are not shown
)

// snapshot is everything that the page shows.
type snapshot struct {
	Seq              uint64                 `json:"seq"`
	At               time.Time              `json:"at"`
	Cluster          string                 `json:"cluster"`
	Zone             string                 `json:"zone"`
	Health           gossip.Health          `json:"health"`
	Members          []gossip.Member        `json:"members"`
	MembersLeftOut   int                    `json:"members_left_out"`
	Services         []gossip.ServiceStatus `json:"services"`
	Endpoints        []endpoint             `json:"endpoints"`
	EndpointsLeftOut int                    `json:"endpoints_left_out"`
	Decisions        []gossip.Decision      `json:"decisions"`
	Budgets          []gossip.Budget        `json:"budgets"`
	Queues           []gossip.Queue         `json:"queues"`
	Active           []gossip.Active        `json:"active"`
	Quotas           []quota                `json:"quotas"`
	overrides
	Writable       bool              `json:"writable"`
	Signs          bool              `json:"signs"`
	HistoryWithout int               `json:"history_without"`
	Incidents      int               `json:"incidents"`
	Ongoing        []gossip.Incident `json:"ongoing_incidents"`
	LastIncident   string            `json:"last_incident,omitempty"`
}

// endpoint is an endpoint with its load, the last decision about it and the stewards' verdicts.
type endpoint struct {
	gossip.Endpoint
	Load     *load            `json:"load"`
	Last     *gossip.Decision `json:"last"`
	Verdicts []gossip.Verdict `json:"verdicts"`
}

// load is a gossip.Point without its time.
type load struct {
	Phi      float64 `json:"phi"`
	Wanted   float64 `json:"wanted"`
	OK       float64 `json:"ok"`
	Failed   float64 `json:"failed"`
	Rejected float64 `json:"rejected"`
	Retries  float64 `json:"retries"`
	Demand   float64 `json:"demand"`
}

func look(c *gossip.Cluster, seq uint64, now time.Time) *snapshot {
	decisions := c.Decisions(allDecisions)
	s := &snapshot{
		Seq: seq, At: now, Cluster: c.Name(), Zone: c.Zone(), Health: c.Health(),
		Members: list(c.Members()), Services: list(c.Services()), Ongoing: list(c.OngoingIncidents()), Endpoints: list(endpoints(c, decisions)),
		Decisions: list(decisions[:min(len(decisions), mostDecided)]), Budgets: list(c.Budgets()), Quotas: quotas(c), overrides: toldOverrides(c.Overrides()),
		Queues: list(c.Queues()), Active: list(c.Active()), HistoryWithout: c.History("", now).Without,
	}
	for i := range s.Ongoing {
		s.Ongoing[i].Course = nil
	}
	if all := c.Incidents(); len(all) > 0 {
		s.Incidents, s.LastIncident = len(all), all[0].ID
	}
	if n := len(s.Members) - mostShown; n > 0 {
		s.Members, s.MembersLeftOut = s.Members[:mostShown], n
	}
	if n := len(s.Endpoints) - mostShown; n > 0 {
		slices.SortStableFunc(s.Endpoints, func(a, b endpoint) int { return cmp.Compare(a.trouble(), b.trouble()) })
		s.Endpoints, s.EndpointsLeftOut = s.Endpoints[:mostShown], n
		for i := range s.Services {
			status := &s.Services[i]
			status.Endpoints, status.Serving = status.Endpoints[:0], status.Serving[:min(len(status.Serving), mostServing)]
		}
	}
	return s
}

// trouble is the sort key of an endpoint: 0 if a person should look at it, else 1.
func (e *endpoint) trouble() int {
	if e.Cause != "" || e.DecidedBy != "local" || e.Phi < 1 || e.OwnPathBroken || e.Breaker != "closed" || e.Pushback > 0 || e.Avoided.Share > 0 {
		return 0
	}
	return 1
}

// endpoints returns the endpoints that the member uses, sorted by service and name.
func endpoints(c *gossip.Cluster, decisions []gossip.Decision) []endpoint {
	type key struct{ service, endpoint string }
	last := map[key]*gossip.Decision{}
	for i := range slices.Backward(decisions) { // from the oldest to the newest, which stays in the map
		if d := &decisions[i]; d.Avoided == nil { // the endpoint itself says whether it is avoided
			last[key{d.Service, d.Endpoint}] = d
		}
	}
	loads := map[key]*load{}
	for _, s := range c.History("", time.Now().Add(-loadIsOld)).Series {
		if n := len(s.Points); n > 0 {
			p := &s.Points[n-1]
			loads[key{s.Service, s.Endpoint}] = &load{p.Phi, p.Wanted, p.OK, p.Failed, p.Rejected, p.Retries, p.Demand}
		}
	}
	verdicts := map[key][]gossip.Verdict{}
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

// board makes the snapshots that all viewers share.
type board struct {
	c        *gossip.Cluster
	writable bool // overrides may be placed here
	signs    bool // this console signs overrides itself

	mu   sync.Mutex
	last *shot
	seq  uint64
}

// shot is an encoded snapshot. It is immutable.
type shot struct {
	seq   uint64
	at    time.Time
	body  []byte // JSON
	event []byte // the same as a server-sent event
}

// look returns the last snapshot, or makes a new one if that is a second old.
func (b *board) look() (*shot, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.last != nil && now.Sub(b.last.at) < every {
		return b.last, nil
	}
	next := look(b.c, b.seq+1, now)
	next.Writable, next.Signs = b.writable, b.signs
	body, err := json.Marshal(next)
	if err != nil {
		return nil, err
	}
	b.seq++
	b.last = &shot{seq: b.seq, at: now, body: body, event: fmt.Appendf(nil, "event: snapshot\nid: %d\ndata: %s\n\n", b.seq, body)}
	return b.last, nil
}

func (h *handler) snapshot(w http.ResponseWriter, _ *http.Request) {
	s, err := h.board.look()
	if err != nil {
		h.fail(w, err)
		return
	}
	write(w, s.body)
}

func (h *handler) decisions(w http.ResponseWriter, r *http.Request) {
	service, n := r.URL.Query().Get("service"), mostDecided
	if service != "" {
		n = allDecisions
	}
	all := h.c.Decisions(n)
	if service != "" {
		all = slices.DeleteFunc(all, func(d gossip.Decision) bool { return d.Service != service })
	}
	h.json(w, list(all))
}
