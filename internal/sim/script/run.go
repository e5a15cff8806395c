package script

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/guarantee"
)

// Options say how to run a script. The zero value of a field means its default.
type Options struct {
	Output io.Writer // receives what the script shows and traces, indented; may be nil
	Echo   bool      // also write each line of the script, before its output
	Trace  bool      // trace everything, even if the script does not ask for it

	Strategy sim.Strategy // default: the library's client, with the options in Client
	Client   sim.Options  // the script may change its Rules
	Watch    sim.Watch    // replaces the checker of guarantees
	Shadow   int          // see sim.Config
}

// Outcome says what happened in a script.
type Outcome struct {
	Checks  map[string]uint64 // number of checks by guarantee
	Probes  float64           // see guarantee.Checker.Probes
	Events  uint64
	Elapsed time.Duration // virtual time

	Kind     string  // kind of the retry budgets
	Used     float64 // largest share of the retries that the budgets allow
	Members  int     // live members at the end
	Calls    Sums
	Messages sim.Messages
}

// Sums are totals over all calls.
type Sums struct{ Firsts, OK, Refused, Attempts, Retries int }

// run is the state of a running script.
type run struct {
	client    sim.Options
	config    sim.Config
	service   sim.ServiceConfig
	server    sim.ServerConfig // configuration of each endpoint
	tier      int              // endpoints in each zone; 0 means one
	upstreams int              // services between the users and the endpoint
	loaded    bool             // the script sets the load
	budget    string           // one of the constants below; "" means elastic
	pauses    Line             // the command "pauses", or the zero Line
	floor     float64          // share of the requests that always fail
	joins     int              // number of "join" commands in the script

	w     *sim.World // nil until the setup is over
	watch watch
	trace traceFilter

	effects []*effect // current faults of the server, oldest first
	splits  int
	liar    *sim.Member   // the last member that began to lie
	mended  time.Duration // when that member became honest again
	garbled bool          // the network has flipped bits
	shown   shown
}

// The kinds of budget.
const (
	budgetStrict  = "strict"
	budgetElastic = "elastic"
	budgetBare    = "bare"
)

// strategy returns the library's client with the kind of retry budget that the script sets.
func (r *run) strategy() sim.Strategy {
	o := r.client
	switch r.budget {
	case budgetStrict:
		o.Rules.MaxMembers = r.config.Members + r.joins + r.upstreams*r.processes()
		o.Rules.MaxRatio = -1
		r.watch.Strict()
	case budgetBare:
		o.Rules.BaseRate = -1
		r.watch.NoBaseRate()
	}
	return sim.Murmuration(o)
}

// traceFilter forwards the trace, indented, while tracing is on.
type traceFilter struct {
	to  io.Writer
	all bool
	on  bool
}

func (g *traceFilter) Write(line []byte) (int, error) {
	if g.on || g.all {
		if _, err := fmt.Fprintf(g.to, "  %s", line); err != nil {
			return 0, err
		}
	}
	return len(line), nil
}

// Run runs a script. If a guarantee is violated, the script ends there and Run returns a
// *guarantee.ViolationError and an Outcome. If the script cannot be run, Run returns another error
// and no Outcome. The same script always writes the same output.
func Run(s Script, o Options) (*Outcome, error) {
	text := s.String()
	s, err := Parse(strings.NewReader(text)) // checks a script that was not made by Parse
	if err != nil {
		return nil, err
	}
	if o.Output == nil {
		o.Output = io.Discard
	}
	r := &run{config: sim.Config{Members: 12, Strategy: o.Strategy, Shadow: o.Shadow}, client: o.Client}
	r.server.Capacity = 1000
	r.trace.to, r.trace.all = o.Output, o.Trace
	r.watch = watch{Checker: guarantee.New(), r: r}
	if r.config.Watch = &r.watch; o.Watch != nil {
		r.config.Watch = o.Watch
	}
	if o.Trace || slices.ContainsFunc(s, func(l Line) bool { return l.Name == "trace" }) {
		r.config.Trace = &r.trace
	}
	for i := range s {
		if s[i].Name == "join" {
			r.joins++
		}
	}
	for i := range s {
		if o.Echo {
			fmt.Fprintln(o.Output, s[i])
		}
		if r.apply(&s[i]); r.watch.Err() != nil {
			break
		}
	}
	r.start()
	r.watch.Ended(r.w)
	return r.outcome(), r.watch.Err()
}

func (r *run) apply(l *Line) {
	c, ok := find(l.Name)
	switch {
	case !ok: // prose
	case r.w == nil && !c.begins(l):
		c.setup(r, l)
	default:
		r.start()
		c.do(r, l)
	}
}

// start creates the world, unless it exists already.
func (r *run) start() {
	if r.w != nil {
		return
	}
	for zone := range max(r.config.Zones, 1) {
		e := r.server
		e.Zone = zone
		for range max(r.tier, 1) {
			r.service.Servers = append(r.service.Servers, e)
		}
	}
	if !r.loaded {
		r.service.Load = .8 * r.server.Capacity * float64(len(r.service.Servers))
	}
	r.config.Services = r.chain()
	if r.config.Strategy.New == nil {
		r.config.Strategy = r.strategy()
	}
	r.w = sim.New(r.config)
	r.network(r.config.Network)
	if p := &r.pauses; p.Name != "" {
		r.watch.Unhealthy()
		r.w.Service(0).Servers[0].Pauses(r.w, time.Duration(p.X*float64(p.For)), p.For)
	}
	r.applyEffects()
}

// processes returns the number of processes of each upstream service.
func (r *run) processes() int { return (r.config.Members + 1) / 2 }

// chain returns the service with the endpoint, followed by its upstream services. Users call the
// last one.
func (r *run) chain() []sim.ServiceConfig {
	l := []sim.ServiceConfig{r.service}
	l[0].Name = "svc"
	for i := range r.upstreams {
		l = append(l, sim.ServiceConfig{
			Name: fmt.Sprint("above-", i+1), Downstream: l[i].Name, Load: l[i].Load, CancelShare: r.service.CancelShare, CallTimeout: r.service.CallTimeout,
			Servers: []sim.ServerConfig{{Capacity: maxRate, Processes: r.processes()}},
		})
		l[i].Load = 0
	}
	return l
}

func (r *run) outcome() *Outcome {
	n := &r.w.Service(0).Count
	return &Outcome{
		Checks: r.watch.Checks(), Probes: r.watch.Probes,
		Events: r.w.Events(), Elapsed: r.w.Now() - sim.Start,
		Kind: cmp.Or(r.budget, budgetElastic), Used: r.watch.Used(),
		Members: len(r.w.Live()), Messages: r.w.Messages(),
		Calls: Sums{n.Firsts, total(n.OK), n.Refused, n.Attempts, n.Retries},
	}
}

func total(v []int) (n int) {
	for _, x := range v {
		n += x
	}
	return n
}

// shown has the totals at the time of the last "show".
type shown struct {
	calls    Sums
	messages sim.Messages
}

// show writes the current state, and how the calls since the last "show" ended. Calls that have not
// ended count as unsuccessful.
func (r *run) show() {
	s := r.w.Service(0)
	o := r.outcome()
	was := &r.shown
	firsts := o.Calls.Firsts - was.calls.Firsts
	var b bytes.Buffer
	say := func(format string, args ...any) { fmt.Fprintf(&b, "  "+format+"\n", args...) }
	say("%.1f s: %d members, %d of them throttled, %d restricted, %d at their concurrency limit", o.Elapsed.Seconds(), o.Members, s.Count.Throttled, s.Count.RestrictedMembers, r.limitedMembers())
	say("%d calls, %.1f %% of them succeeded; %d refused; %d attempts, %d of them retries", firsts,
		100*float64(o.Calls.OK-was.calls.OK)/float64(max(firsts, 1)), o.Calls.Refused-was.calls.Refused,
		o.Calls.Attempts-was.calls.Attempts, o.Calls.Retries-was.calls.Retries)
	say("%d reports and replies, %d packets of gossip; %d messages lost", o.Messages.Sends-was.messages.Sends,
		o.Messages.Packets-was.messages.Packets, o.Messages.Lost-was.messages.Lost)
	for i, m := range r.deciders() {
		for _, e := range s.Servers {
			if d, ok := m.Decided(s.Name, e.Name); ok {
				say("%s of %s: %v, admit ratio %.4f, retries %v%s (%v)", m.Name, e.Name, d.State, d.AdmitRatio.Float(), d.Mode, wait(d.Pushback), d.Reason)
			} else if i < quorum.Aggregators {
				say("%s of %s: has no reports", m.Name, e.Name)
			}
		}
	}
	r.shown = shown{o.Calls, o.Messages}
	_, _ = r.trace.to.Write(b.Bytes())
}

// limitedMembers returns the number of members whose concurrency limit has recently refused calls.
func (r *run) limitedMembers() (n int) {
	for _, m := range r.w.Live() {
		for i := range r.w.Service(0).Servers {
			if m.Limiter(0, i).AdmitRatio < 1 {
				n++
				break
			}
		}
	}
	return n
}

func wait(pushback time.Duration) string {
	if pushback == 0 {
		return ""
	}
	return fmt.Sprintf(" in %.1f s", pushback.Seconds())
}

// deciders returns the aggregators, the highest ranked first, and then other members that act as
// aggregators, for example during a partition.
func (r *run) deciders() []*sim.Member {
	l := slices.Clone(r.w.Aggregators(0))
	l = slices.DeleteFunc(l, func(m *sim.Member) bool { return m.Node() == nil })
	s := r.w.Service(0)
	for _, m := range r.w.Live() {
		if m.Node() == nil || slices.Contains(l, m) {
			continue
		}
		for _, e := range s.Servers {
			if _, ok := m.Decided(s.Name, e.Name); ok {
				l = append(l, m)
				break
			}
		}
	}
	return l
}
