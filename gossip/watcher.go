package gossip

import (
	"slices"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/gossip/internal/reachability"
	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/monitor/clusterlog"
)

const outOfUse = int8(2 * time.Second / tick) // ticks without traffic after which an endpoint is no longer in use

// watcher tells people what happens: by Health, the log, hooks, records of incidents, and the history.
//
// The driver calls it at each tick, and when members or advice have changed, with what it knows by then.
// The watcher does not know the driver, and decides nothing about calls. Its methods for drift, paths and the history
// are in the files of these subjects. Package watch tells of single endpoints.
type watcher struct {
	c *cluster

	mode    modeInForce
	since   time.Time // when the mode began
	met     bool      // there has been another member
	members int       // as Hooks.MembersChanged was last told

	split, mixed, closed, lost bool // the log has told of a split, of members that call different servers, of faults, of a lost address

	strange []string // programs that have nothing in common with this one, as the log last had them

	faults   []reachability.Fault // paths to other members that do not work
	faultsAt time.Duration        // when faults was updated

	endpoint *monitor.Watcher

	// between limits how often the watcher looks at everything between two ticks. Where thousands of
	// endpoints fail at once, it would otherwise take more time than all that it watches.
	between *rate.Limiter

	recorded time.Duration // when the last point of the history was added
}

// notes are what the watcher keeps about an endpoint.
type notes struct {
	monitor.Endpoint
	from   time.Duration // when the traffic began
	last   time.Duration // when there was last any
	busy   int8          // ticks for which the endpoint stays in use without further traffic
	inUse  bool
	series *series // nil if no history is kept
}

func newWatcher(c *cluster) *watcher {
	w := &watcher{c: c, since: time.Now(), recorded: clock.Now(), faultsAt: clock.Now(), between: rate.NewLimiter(20, 20)}
	w.endpoint = monitor.New(monitor.Watcher{Member: &monitor.Member{Name: c.name}, Zone: c.cfg.Zone, Log: c.cfg.Logger, Level: c.cfg.recordLevel, Record: w.keep, Cluster: clusterlog.Cluster(func(endpoint string) (called, below string) {
		m, called := c.roster.At(endpoint)
		return called, m.Below
	})})
	return w
}

// keep keeps the record of an incident, and passes it on.
func (w *watcher) keep(r *Incident) {
	w.c.incidents.add(r)
	w.c.incidentFile.write(r)
	if f := w.c.cfg.Hooks.Incident; f != nil {
		f(*r)
	}
}

// gone ends what is told of an endpoint that this process has ceased to use.
func (w *watcher) gone(u *usedEndpoint) {
	w.c.history.forget(u.notes.series)
	w.endpoint.Gone(&u.notes.Endpoint)
}

// count takes in the counters of an endpoint. It works out whether the endpoint is in use: it had traffic
// in the last two seconds, and the traffic began long enough ago that verdicts can be expected.
func (w *watcher) count(now time.Duration, u *usedEndpoint, sample *model.Sample) {
	n := &u.notes
	called := sample.Totals != n.Totals
	w.endpoint.Track(&n.Endpoint, sample)
	switch {
	case called:
		if n.busy == 0 {
			n.from = now
		}
		n.busy, n.last = outOfUse, now
	case n.busy > 0:
		n.busy--
	}
	n.inUse = n.busy > 0 && now-n.from >= settle
}

// observe updates Health, and tells the log and the hooks what has changed.
func (w *watcher) observe(now time.Duration, k *known) {
	missing, members, delay := w.c.roster.Missing(now), max(len(k.members), 1), slices.Max(k.delays[:])
	h := Health{
		Name: w.c.name, Members: members, Services: k.used.Len(), Missing: missing, SplitSuspected: roster.IsSplit(missing, members),
		Trust: trustOf(delay), TickDelay: delay, LateTicks: k.counted.lateTicks, LostTicks: k.counted.lostTicks,
		Sent: k.counted.sent, Cast: k.counted.cast, SendErrors: k.counted.sendErrors,
	}
	short := w.endpoints(now, k, &h)
	h.Troubles = w.endpoint.Troubles()
	mixed := mixedWords(h.MixedEndpoints)
	w.tell(&w.mixed, mixed != "", "gossip: not all members call the same servers; two environments may share this cluster",
		"gossip: there is no sign any more that members call different servers under the same endpoint name", asReason(mixed)...)
	w.drift(now, k, &h)
	w.timeouts(k, &h)
	w.strangers(k, &h)
	w.tell(&w.split, h.SplitSuspected, "gossip: several members have vanished; if they still run, the network is split and each side decides for itself; if they were stopped, call Leave before Close",
		"gossip: a split is no longer suspected: the missing members are back, were replaced, or have been gone for five minutes", "missing", missing, "members", members)
	w.reach(now, k, &h)
	closed := reachability.Describe(w.faults, len(k.addrs), w.c.at().Port())
	w.tell(&w.closed, closed != "", "gossip: traffic between this member and some others fails, so its breakers and retries may miss what those members see",
		"gossip: the traffic that failed between this member and others works again, or those members are gone", asReason(closed)...)

	s := situation{members: members, trust: h.Trust, delay: delay, endpoints: h.Endpoints, short: short}
	s.left, s.alone = w.c.whyAlone()
	w.met = w.met || len(k.addrs) > 0
	s.alone.met = w.met
	mode, reason := s.judge()
	lost := w.c.lost()
	w.tell(&w.lost, lost != "", "gossip: other members cannot reach this one", "gossip: this host has an address again at which other members reach this one", asReason(lost)...)
	for _, why := range []string{lost, w.c.shadowOf(), mixed, closed} {
		if why != "" && (mode != ModeAlone || why == lost) {
			reason += "; " + why
		}
	}
	if mode == ModeAlone {
		h.Coverage = 0
	}
	from := w.mode.mode
	changed := w.mode.move(now, mode, reason)
	if changed {
		w.since = time.Now()
	}
	h.Mode, h.Reason, h.Since = w.mode.mode, w.mode.reason, w.since
	w.c.setHealth(h, k.node.Stats(), k.counted.prunedCasts)
	w.mode.say(w.c.cfg.Logger, now, changed, from, &s)
	if f := w.c.cfg.Hooks.ModeChange; f != nil && changed {
		f(from, w.mode.mode, w.mode.reason)
	}
	if f := w.c.cfg.Hooks.MembersChanged; f != nil && len(k.members) != w.members {
		f(len(k.members))
	}
	w.members = len(k.members)
}

// endpoints fills in what Health says about endpoints, and logs what begins and ends there. It returns for
// how many of those in use fewer than two stewards are heard.
func (w *watcher) endpoints(now time.Duration, k *known, h *Health) (short int) {
	var t verdictSummary
	var verdicts []member.Verdict // reused for each endpoint
	fresh := 0
	for u := range k.endpoints {
		w.endpoint.Tell(now, &u.notes.Endpoint, u.advice)
		// Calls leave an endpoint that cannot be reached, and the probes that remain are too few to
		// count as use.
		if now-u.notes.last < monitor.Abandoned && u.ep.OwnPathBroken() {
			h.OwnPaths = append(h.OwnPaths, u.service+"/"+u.ep.Name())
		}
		if !u.notes.inUse {
			continue
		}
		mixed := false
		verdicts = verdicts[:0]
		for v := range k.node.Verdicts(now, u.service, u.ep.Name()) {
			verdicts = append(verdicts, v)
			mixed = mixed || v.Fresh && v.Row.Target != 0
		}
		t.add(u.service, u.ep.Name(), verdicts)
		if mixed {
			h.MixedEndpoints = append(h.MixedEndpoints, u.service+"/"+u.ep.Name())
		}
		h.Endpoints++
		fresh += min(u.advice.Fresh, expected(h.Members))
		if u.advice.Fresh < 2 {
			short++
		}
	}
	slices.Sort(h.OwnPaths)
	slices.Sort(h.MixedEndpoints)
	t.tell(h)
	h.Coverage = 1
	if h.Endpoints > 0 {
		h.Coverage = float64(fresh) / float64(h.Endpoints*expected(h.Members))
	}
	return short
}

// mixedWords says what is wrong where members call different servers under an endpoint's name; ""
// if they do not.
func mixedWords(endpoints []string) string {
	if len(endpoints) == 0 {
		return ""
	}
	return "members of this cluster call different servers under the same endpoint name (" + strings.Join(endpoints, ", ") +
		"): wait if a rollout changes the URL; if two environments share the cluster, give each its own Config.Cluster and key; otherwise give each server an endpoint name of its own"
}

// tell logs when something begins to be the case, and when that is over. told is whether it has logged the
// beginning.
func (w *watcher) tell(told *bool, is bool, begins, ends string, attrs ...any) {
	switch log := w.c.cfg.Logger; {
	case is && !*told:
		log.Warn(begins, attrs...)
	case !is && *told:
		log.Info(ends, attrs...)
	}
	*told = is
}

// asReason returns a log attribute, or none if there are no words.
func asReason(words string) []any {
	if words == "" {
		return nil
	}
	return []any{"reason", words}
}
