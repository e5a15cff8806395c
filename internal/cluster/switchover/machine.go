package switchover

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// Tick is how often Machine.Step must be called.
const Tick = 100 * time.Millisecond

// JoinWait is the longest time that a starting member waits for its peers' Choice.
const JoinWait = time.Second

const (
	fanout          = 3                      // peers per tick that get a Join or a new Choice
	gossipInterval  = 500 * time.Millisecond // between anti-entropy messages at other times
	announceFor     = time.Second            // how long a new Choice is sent in every tick
	vetoWindow      = time.Second            // how long an unconfirmed Choice waits for a veto
	workingEvidence = 10 * time.Second       // how recent a success must be for a veto
)

// Config is the configuration of a Machine.
type Config struct {
	Self, Service string
	Grace         time.Duration // time without a success after which the active endpoint is down
	FailbackAfter time.Duration // how long health checks must pass; 0 means no automatic failback
	FleetSize     int           // 0 means that a switch needs no majority
}

// View holds the external inputs to a Machine for one tick.
type View struct {
	Down    bool     // the circuit breakers of the active endpoint are open
	Prefer  string   // the endpoint that an operator has pinned, if any
	Drained []string // the endpoints that an operator has taken out of use
	Frozen  bool     // an operator has pinned whichever endpoint is active
	Random  uint64
}

// Peers lists the other members that take part for a service. It is immutable.
type Peers struct {
	Live     []string
	Lost     []string // declared dead, but possibly on the other side of a partition
	Checkers []string // the members that run the health checks, possibly including this one
}

// Machine is the state of one member for one service. It is not safe for concurrent use.
type Machine struct {
	config    Config
	endpoints []string // in the order of preference
	peers     []string // the other live members that take part
	lost      []string // former peers that may be on the other side of a partition
	checkers  []string // the members that run the health checks
	siblings  bool
	view      View

	started time.Duration
	joined  bool // it has learned its peers' Choice, or has given up waiting

	choice     Choice
	since      time.Duration // when the Choice was made
	adopted    time.Duration // when this member learned of it
	pending    *Message      // an unconfirmed Choice that waits for a veto
	pendingAt  time.Duration
	vetoedTo   time.Duration // until when this member may not decide alone again
	nextGossip time.Duration

	evidence evidence
	checks   map[string]checkState
	poll     *poll
	nextPoll time.Duration
	blocked  model.SwitchBlock

	outbox []Send
}

// New returns the Machine of a starting member. endpoints must not be empty.
func New(now time.Duration, c Config, endpoints []string) *Machine {
	m := &Machine{config: c, endpoints: endpoints, started: now, since: now, adopted: now - announceFor, checks: map[string]checkState{}}
	m.choice.Active = endpoints[0]
	m.SetPeers(&Peers{Checkers: []string{c.Self}}, false)
	return m
}

// SetEndpoints replaces the endpoints, which must not be empty.
func (m *Machine) SetEndpoints(endpoints []string) {
	was := m.Active()
	if m.endpoints = endpoints; m.Active() != was {
		m.forgetEvidence()
	}
	for name := range m.checks {
		if !slices.Contains(endpoints, name) {
			delete(m.checks, name)
		}
	}
}

// SetPeers replaces the other members that take part. The Machine retains the slices. siblings says
// that this process has another Machine for the service, as it does while a group is being
// replaced. That Machine gets the Choice too, but does not count as a witness.
func (m *Machine) SetPeers(p *Peers, siblings bool) {
	m.peers, m.lost, m.checkers, m.siblings = p.Live, p.Lost, p.Checkers, siblings
	if !m.isChecker() {
		clear(m.checks)
	}
}

// Active returns the endpoint to call. If the Choice names an endpoint that this member does not
// have, Active returns the first endpoint other than the one that the fleet has left.
func (m *Machine) Active() string {
	if !m.choiceUnknown() {
		return m.choice.Active
	}
	return m.endpoints[max(slices.IndexFunc(m.endpoints, func(name string) bool { return name != m.choice.Previous }), 0)]
}

// choiceUnknown reports whether the Choice names an endpoint that this member does not have. Its
// evidence is then about a different endpoint than its peers' evidence.
func (m *Machine) choiceUnknown() bool { return !slices.Contains(m.endpoints, m.choice.Active) }

// Joined reports whether the member has learned the active endpoint from its peers, has no peers,
// or has waited for JoinWait.
func (m *Machine) Joined() bool { return m.joined }

// Status describes the state and returns the time of the Choice. It leaves Service and Since for
// the caller to fill in.
func (m *Machine) Status() (s model.Active, since time.Duration) {
	c := &m.choice
	s = model.Active{
		Endpoint: m.Active(), Previous: c.Previous, Epoch: c.Epoch, Reason: c.Reason, Source: c.By,
		Endpoints: m.endpoints, Pinned: m.pinned(), Blocked: m.blocked,
	}
	if s.Endpoint != c.Active {
		s.Previous, s.Reason, s.Source = c.Active, model.SwitchUnknownEndpoint, model.SourceLocal
	}
	return s, m.since
}

// TakeOutbox returns the messages that are to be sent, and forgets them.
func (m *Machine) TakeOutbox() []Send {
	out := m.outbox
	m.outbox = nil
	return out
}

// Step advances the Machine by one tick.
func (m *Machine) Step(now time.Duration, v View) {
	m.view = v
	if m.joined = m.joined || len(m.peers) == 0 && !m.siblings || now-m.started >= JoinWait; !m.joined {
		m.sendToSome(now, Join, m.peers, fanout)
		m.sendToSiblings(now, Join)
		return
	}
	if p := m.pending; p != nil && now-m.pendingAt >= vetoWindow {
		m.pending = nil
		if p.Choice.Unconfirmed = false; p.Choice.Epoch > m.choice.Epoch {
			m.adopt(now, p.Choice, m.pendingAt-p.Age)
		}
	}
	m.decide(now)
	m.sendToSiblings(now, Announce)
	switch {
	case now-m.adopted < announceFor:
		m.sendToSome(now, Announce, m.peers, fanout)
	case now >= m.nextGossip:
		m.nextGossip = now + gossipInterval
		m.sendToSome(now, Announce, m.peers, 1)
		m.sendToSome(now, Announce, m.lost, fanout)
	}
}

// Deliver processes a message from another member.
func (m *Machine) Deliver(now time.Duration, in *Message) {
	switch {
	case in.Kind < Join || in.Kind > Forward: // a kind from a later release
		return
	case in.Kind == Join:
		if m.joined {
			m.send(now, Announce, in.From)
		}
		return
	case !m.joined:
		if in.Kind == Forward {
			return
		}
		c := in.Choice
		m.joined, c.Unconfirmed = true, false
		m.adopt(now, c, now-in.Age)
	default:
		m.merge(now, in)
	}
	switch {
	case in.Kind == Poll:
		m.nextPoll = max(m.nextPoll, now+pollTimeout) // one poll at a time is enough for the fleet
		m.send(now, Reply, in.From)
	case in.Kind == Reply && m.poll != nil && in.Choice.Epoch == m.choice.Epoch && in.Choice.Active == m.choice.Active:
		m.poll.add(now, in, m.peers)
	case m.choice.compare(&in.Choice) > 0:
		m.send(now, Announce, in.From)
	}
}

// merge adopts the Choice in a message if it is newer, unless this member can veto it.
func (m *Machine) merge(now time.Duration, in *Message) {
	c := in.Choice
	switch {
	case c.compare(&m.choice) <= 0:
	case !c.Unconfirmed || c.Active == m.choice.Active:
		if m.choice.Unconfirmed && c.Active != m.choice.Active {
			m.vetoedTo = now + holdDown
		}
		c.Unconfirmed = false
		m.adopt(now, c, now-in.Age)
	case m.works(now) || m.pinned():
		m.choice.Epoch, m.choice.Unconfirmed, m.adopted = c.Epoch+1, false, now
		m.sendToAll(now, Announce)
		if !slices.Contains(m.peers, in.From) {
			m.send(now, Announce, in.From)
		}
	case m.pending == nil:
		m.pending, m.pendingAt = &Message{Kind: Forward, From: m.config.Self, Service: in.Service, Choice: c, Age: in.Age}, now
		if in.Kind != Forward {
			for _, peer := range m.peers {
				m.outbox = append(m.outbox, Send{peer, *m.pending})
			}
		}
	}
}

// adopt makes c the Choice. It was made at the given time.
func (m *Machine) adopt(now time.Duration, c Choice, since time.Duration) {
	was := m.Active()
	if c.Active != m.choice.Active || c.Epoch != m.choice.Epoch || since < m.since {
		m.since = since
	}
	if m.choice, m.adopted, m.poll = c, now, nil; m.Active() != was {
		m.forgetEvidence()
	}
}

func (m *Machine) forgetEvidence() { m.evidence, m.blocked, m.poll = evidence{}, "", nil }

func (m *Machine) send(now time.Duration, kind Kind, to string) {
	out := Message{Kind: kind, From: m.config.Self, Service: m.config.Service, Choice: m.choice, Age: max(now-m.since, 0)}
	if kind == Reply {
		out.Report = m.report(now)
	}
	m.outbox = append(m.outbox, Send{to, out})
}

func (m *Machine) sendToAll(now time.Duration, kind Kind) {
	for _, peer := range m.peers {
		m.send(now, kind, peer)
	}
}

func (m *Machine) sendToSiblings(now time.Duration, kind Kind) {
	if m.siblings {
		m.send(now, kind, m.config.Self)
	}
}

// sendToSome sends to n of the members, chosen at random.
func (m *Machine) sendToSome(now time.Duration, kind Kind, members []string, n int) {
	for i := range uint64(min(n, len(members))) {
		m.send(now, kind, members[(m.view.Random>>1+i)%uint64(len(members))])
	}
}
