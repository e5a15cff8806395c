package member

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Limits on a member's memory. Whatever exceeds them is refused and counted.
const (
	MaxUsed  = 256  // services that this member uses; also the most that rest on one other member alone
	MaxKnown = 2048 // all services that it knows
)

// Member is one member of the cluster. It is not safe for concurrent use.
type Member struct {
	self        string
	incarnation uint64
	seq         uint64

	roster   *Roster
	replicas int // members on it that run the same program

	services container.SortedTable[*service]
	used     int
	sole     map[string]int // number of services that only this member mentions, as of the last tick; may be too high since

	ticked   bool
	tickedAt time.Duration
	ticks    uint64
	measured time.Duration // when the load was last measured

	heard map[string]Heard // by member

	pools  container.SortedTable[*pool] // the quotas for which this member is a steward
	levels map[string]wire.Origin       // of the newest answer about quotas, by steward

	retryPools container.SortedTable[*retryPool] // the retry budgets for which this member is a steward

	stats Stats
	out   Output
	hears Listener // nil: nobody
	lists bool     // see ListDecisions

	// These hold nothing between calls but memory, which saves allocating it on every tick and for every message.
	mail    mail
	picked  []bool
	tally   aggregator.Pool
	rulings []ruling
	encoder wire.Encoder
	decoder wire.Decoder
}

// service is what a member knows about one service, as a member and as a steward.
type service struct {
	name     string
	stewards []string      // the three stewards, best first
	voices   quorum.Voices // members that report about it if this member is a steward, and its other stewards
	mine     bool          // this member is one of the stewards

	used    bool
	policy  uint32 // hash of this member's policy, if it uses the service
	idle    ticks  // in which this member has called none of its endpoints
	own     int32  // number of views of endpoints that this member uses
	sampled uint64 // the last tick with samples of it
	wanted  uint64 // first attempts since the load was measured
	views   container.SortedTable[*view]

	crews  []*crew // if this member is a steward, by program
	claims []claim // the newest of each other steward
}

// Name returns the service's name.
func (s *service) Name() string { return s.name }

// New returns a member that knows only itself. incarnation orders processes that share a name,
// but a name should be used for one process only.
func New(self string, incarnation uint64) *Member {
	n := &Member{self: self, incarnation: incarnation, heard: map[string]Heard{}, sole: map[string]int{}, levels: map[string]wire.Origin{}}
	n.encoder = wire.Encoder{Size: wire.MaxMessage, NextSeq: n.nextSeq}
	n.SetMembers(NewRoster([]string{self}))
	return n
}

// FitInto makes the member split messages that have more bytes than this.
func (n *Member) FitInto(bytes int) { n.encoder.Size = bytes }

// Output is what the member's caller must do. It is valid until the member's next call.
type Output struct {
	Sends  []Send   // messages to one member each
	Casts  []Cast   // messages to all members
	Advice []Advice // to be published in this process

	Decisions []Decision // all that this member has decided as a steward in a tick; see ListDecisions
	Loads     []Load     // for the services in use, once a second

	Levels []Level // for the quotas of this process
}

// reset empties the output. The lists that most ticks fill keep their memory.
func (o *Output) reset() {
	clear(o.Sends)
	clear(o.Advice)
	*o = Output{Sends: o.Sends[:0], Advice: o.Advice[:0], Decisions: o.Decisions[:0]}
}

// Decision is what this member, as a steward, decides about an endpoint for the replicas of a program.
type Decision struct {
	Service, Endpoint, Program string
	Is                         aggregator.Decision
}

// ListDecisions makes the member fill in Output.Decisions, which only those need who study it.
func (n *Member) ListDecisions() { n.lists = true }

// Send is a message to one member.
type Send struct {
	To   string
	Data []byte
}

// Cast is a message to all members. It replaces an older one with the same key that is still
// queued.
type Cast struct {
	Key  string
	Data []byte
}

// Advice is a change of the advice about an endpoint. Nobody may change what it points to.
type Advice struct {
	Service, Endpoint string
	*model.Advice
}

// Listener hears of each call into a member and of the answer, as package recording does. It must copy what it keeps.
type Listener interface {
	Began(self string, incarnation uint64)
	Met(*Roster)
	Ticked(now time.Duration, samples []Samples, health uint8, quotas []wire.QuotaRow, out *Output)
	Asked(now time.Duration, quotas []wire.QuotaRow, out *Output)
	Delivered(now time.Duration, data []byte, out *Output)
}

// Listen sets who hears of all further calls, or nobody if that is nil. Call it before the first Tick or Deliver.
func (n *Member) Listen(l Listener) {
	if n.hears = l; l != nil {
		n.ListDecisions()
		l.Began(n.self, n.incarnation)
		l.Met(n.roster)
	}
}

// SetMembers sets the list of live members, self included. The member keeps the roster itself,
// not a copy.
func (n *Member) SetMembers(r *Roster) {
	n.roster, n.replicas = r, r.replicas(n.self)
	if n.hears != nil {
		n.hears.Met(r)
	}
	for name := range n.heard {
		if !r.Has(name) {
			delete(n.heard, name)
		}
	}
	for _, s := range n.services.All() {
		n.appoint(s)
	}
	n.share()
}

// appoint works out the stewards of a service. If this member is not one of them, it forgets what
// it knew as a steward.
func (n *Member) appoint(s *service) {
	s.stewards = n.roster.Top(s.name)
	s.mine = slices.Contains(s.stewards, n.self)
	if !s.mine {
		s.resign()
	}
	for _, c := range s.crews {
		for _, d := range c.duties.All() {
			d.law.Appoint(s.stewards)
		}
	}
	for _, v := range s.views.All() {
		v.keep(s.stewards)
	}
	s.claims = slices.DeleteFunc(s.claims, func(c claim) bool { return !slices.Contains(s.stewards, c.origin.Member) })
}

// resign forgets what the member knows as a steward of the service.
func (s *service) resign() { s.crews = nil }

// Overslept is how long a member may be suspended, with its process or the whole machine, and
// still continue as a steward with what it knew. After a longer pause it starts afresh.
// Otherwise it could announce an incident that is over.
const Overslept = 5 * time.Second

// Samples holds the counters of one service, read by the caller.
type Samples struct {
	Service   string
	Policy    uint32 `json:",omitempty"` // see board.Service
	Endpoints []model.Sample
}

// Tick does the work of one tick, every aggregator.Tick: it reports, decides, and works out advice.
// samples must cover all services and endpoints that this member uses; those that are missing
// count as not used any more. health is how far the member trusts its own view, 0 to 255. quotas has what this member has to
// say about those that it uses, by name.
func (n *Member) Tick(now time.Duration, samples []Samples, health uint8, quotas ...wire.QuotaRow) *Output {
	n.out.reset()
	if !n.ticked { // the first tick: load is measured from here
		n.ticked, n.measured = true, now
	} else if now-n.tickedAt > Overslept {
		for _, s := range n.services.All() {
			s.resign()
		}
		n.pools = container.SortedTable[*pool]{}
	}
	n.tickedAt = now
	n.release(samples)
	n.report(now, samples, health, quotas)
	n.measure(now)
	n.decide(now)
	n.level(now)
	n.expire(now)
	if n.hears != nil {
		n.hears.Ticked(now, samples, health, quotas, &n.out)
	}
	return &n.out
}

// Deliver takes in one message as it came from the network. It does not keep data.
func (n *Member) Deliver(now time.Duration, data []byte) *Output {
	n.out.reset()
	n.stats.Received++
	m, err := n.decoder.Decode(data)
	switch {
	case err != nil:
		n.stats.malformed(err)
	case m.Kind == wire.KindReport && m.Report.Origin.Member == n.self: // this member's own reports do not come over the network
		n.stats.Drop(DropStale)
	case m.Kind == wire.KindReport:
		n.heardReport(now, m.Report)
	case m.Kind == wire.KindVerdicts:
		n.heardVerdicts(now, m.Verdicts)
	case m.Kind == wire.KindAsk: // members of earlier releases ask for loans of tokens, and do without them if nobody answers
	}
	if err == nil {
		n.noteHeard(now, &m)
	}
	if n.hears != nil {
		n.hears.Delivered(now, data, &n.out)
	}
	return &n.out
}

// noteHeard records that a member has been heard.
func (n *Member) noteHeard(now time.Duration, m *wire.Message) {
	from, told := m.From(), Heard{At: now, Trust: -1}
	if r := m.Report; r != nil && len(r.Rows) > 0 {
		told.Trust = float64(r.Rows[0].Health) / 255
	} else if was, ok := n.heard[from]; ok {
		told.Trust = was.Trust
	}
	if from != n.self && n.roster.Has(from) {
		n.heard[from] = told
	}
}

func (n *Member) nextSeq() uint64 {
	n.seq++
	return n.seq
}

func (n *Member) origin() wire.Origin {
	return wire.Origin{Member: n.self, Incarnation: n.incarnation, Seq: n.nextSeq()}
}
