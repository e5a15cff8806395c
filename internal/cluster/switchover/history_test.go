package switchover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// detectionDelay is how long memberlist takes in the model to notice a partition, or its end.
const detectionDelay = 8 * time.Second

// world is a fleet of machines on a lossy network, with faults drawn from a seed.
type world struct {
	t         *testing.T
	random    *rand.Rand
	now       time.Duration
	config    Config
	endpoints []string
	nodes     []*node
	inFlight  []Send
	down      map[string]bool
	prefer    string
	changed   time.Duration // when the partition last changed
	loss      float64
	checks    bool

	seed      uint64
	events    []string
	list      []Entry         // of the members that start from now on
	standby   map[string]bool // these servers serve reads, and fail their checks
	invariant func(*node)     // checked before each call, unless it is nil
}

type node struct {
	*Machine
	name        string
	side, seen  int  // of the partition: the real one, and the one that the membership shows
	brokenPath  bool // it cannot reach the first endpoint
	epoch       uint64
	unreachable string // another server that it cannot reach
	port        string // by which its program reaches all servers, with the colon
	login       string // in its addresses and names, with the @
	user        string // of its program
}

func (n *node) server() string { return withoutPort(n.entries[n.active].server()) }

// addressed returns a list as the node's program has it.
func (n *node) addressed(list []Entry) (own []Entry) {
	for _, e := range list {
		own = append(own, Entry{Name: n.login + e.Name, PublicName: e.Name, Address: n.login + e.Address + n.port, Server: e.Address + n.port})
	}
	return own
}

func newWorld(t *testing.T, seed uint64) *world {
	r := rand.New(rand.NewPCG(seed, 0))
	w := &world{
		t: t, random: r, now: time.Hour, endpoints: []string{"a", "b", "c"}[:2+r.IntN(2)], down: map[string]bool{},
		config: Config{Service: "db", Grace: time.Second}, loss: r.Float64() * 0.1, checks: r.IntN(2) == 0,
	}
	w.seed, w.standby = seed, map[string]bool{}
	for _, name := range w.endpoints {
		w.list = append(w.list, Entry{Name: name, Address: name})
	}
	size := 1 + r.IntN(15)
	if w.checks && r.IntN(2) == 0 {
		w.config.FailbackAfter = 5 * time.Second
	}
	if r.IntN(3) == 0 {
		w.config.FleetSize = size
	}
	for i := range size {
		w.nodes = append(w.nodes, &node{name: fmt.Sprint("m", i)})
	}
	for _, n := range w.nodes {
		w.start(n)
	}
	return w
}

func (w *world) start(n *node) {
	c := w.config
	c.Self, c.Program = n.name, n.user+n.port
	n.Machine, n.epoch = New(w.now, c, n.addressed(w.list)), 0
	w.updatePeers(n)
}

func (w *world) updatePeers(n *node) {
	var live, lost []string
	for _, other := range w.nodes {
		switch {
		case other == n:
		case other.seen == n.seen:
			live = append(live, other.name)
		default:
			lost = append(lost, other.name)
		}
	}
	n.SetPeers(&Peers{Live: live, Lost: lost}, false)
}

func (w *world) find(name string) *node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n.name == name })]
}

func (w *world) reaches(n *node, endpoint string) bool {
	return !w.down[endpoint] && endpoint != n.unreachable && !(n.brokenPath && endpoint == w.endpoints[0])
}

// run advances the world, and checks in each tick that no epoch goes back.
func (w *world) run(d time.Duration) {
	for range d / Tick {
		if w.now += Tick; w.now-w.changed == detectionDelay {
			for _, n := range w.nodes {
				n.seen = n.side
			}
			for _, n := range w.nodes {
				w.updatePeers(n)
			}
		}
		w.deliver()
		for _, n := range w.nodes {
			w.step(n)
			if n.choice.Epoch < n.epoch {
				w.t.Fatalf("the epoch of %s went from %d back to %d", n.name, n.epoch, n.choice.Epoch)
			}
			n.epoch = n.choice.Epoch
		}
	}
}

// deliver loses, delays and reorders messages.
func (w *world) deliver() {
	due := w.inFlight
	w.inFlight = nil
	w.random.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
	for _, s := range due {
		switch to := w.find(s.To); {
		case to.side != w.find(s.Message.From).side || w.random.Float64() < w.loss:
		case w.random.IntN(10) == 0:
			w.inFlight = append(w.inFlight, s)
		default:
			to.Deliver(w.now, &s.Message)
		}
	}
}

func (w *world) step(n *node) {
	if w.invariant != nil {
		w.invariant(n)
	}
	switch {
	case !n.Ready() || w.random.IntN(2) == 0:
	case w.reaches(n, n.server()):
		n.Succeeded(w.now)
	default:
		n.Failed(w.now, false, false)
	}
	n.Step(w.now, View{Checks: w.checks, Prefer: w.prefer, Random: w.random.Uint64()})
	if w.checks && w.now%time.Second == 0 {
		entries, _ := n.ToCheck(w.now, time.Second)
		for _, e := range entries {
			n.Checked(w.now, e, w.health(n, withoutPort(e.server())))
		}
	}
	w.inFlight = append(w.inFlight, n.TakeOutbox()...)
}

func (w *world) health(n *node, server string) Health {
	switch {
	case !w.reaches(n, server):
		return Failing
	case w.standby[server] && n.unreachable == "":
		return Standby
	}
	return Passing
}

func (w *world) injectFault() {
	n, endpoint := w.nodes[w.random.IntN(len(w.nodes))], w.endpoints[w.random.IntN(len(w.endpoints))]
	switch w.random.IntN(8) {
	case 0, 1, 2:
		w.down[endpoint] = !w.down[endpoint]
	case 3:
		n.brokenPath = !n.brokenPath
	case 4:
		w.start(n)
	case 5:
		w.prefer = []string{"", endpoint}[w.random.IntN(2)]
	default:
		sides := 1 + w.random.IntN(3)
		for _, n := range w.nodes {
			n.side = w.random.IntN(sides)
			n.brokenPath = n.side == 1
		}
		w.changed = w.now
	}
}

func (w *world) agrees() bool {
	return !slices.ContainsFunc(w.nodes, func(n *node) bool { return n.Active() != w.nodes[0].Active() })
}

func TestRandomHistoriesConverge(t *testing.T) {
	testenv.ThoroughOnly(t)
	seeds, switches, disagreements := uint64(300), uint64(0), 0
	if testenv.Slow() {
		seeds = 5000
	}
	for seed := range seeds {
		w := newWorld(t, seed)
		for range 12 {
			w.run(time.Duration(1+w.random.IntN(150)) * Tick)
			w.injectFault()
		}
		w.run(10 * time.Second)
		if !w.agrees() {
			disagreements++
		}
		clear(w.down)
		for _, n := range w.nodes {
			n.side, n.brokenPath = 0, false
		}
		w.changed = w.now
		w.run(4 * time.Second)
		if w.config.FailbackAfter == 0 || !w.agrees() { // A failback may be in progress at any given instant.
			w.run(time.Second)
		}
		if !w.agrees() {
			t.Errorf("seed %d: the members disagree 5 s after the partition has healed", seed)
			for _, n := range w.nodes {
				t.Logf("%s: %+v", n.name, n.choice)
			}
		}
		switches += w.nodes[0].epoch
	}
	if switches < seeds || disagreements == 0 {
		t.Errorf("the histories are too tame: %d switches and %d disagreements", switches, disagreements)
	}
	t.Logf("%d histories had %d switches, and %d had a disagreement to resolve", seeds, switches, disagreements)
}
