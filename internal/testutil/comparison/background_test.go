package comparison

import (
	"cmp"
	"context"
	"flag"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var backgrounds = flag.Uint64("backgrounds", testenv.Size[uint64](3, 32), "the number of worlds in TestBackgroundTraffic")

// TestBackgroundTraffic checks that traffic which is normal at a working server is not taken for
// evidence about the whole endpoint. TestRelease also covers the worlds in which it resembles a fault.
func TestBackgroundTraffic(t *testing.T) {
	nettest.SkipUnderRace(t)
	for _, w := range drawMatching(t, drawBackground, *backgrounds) {
		r := runAudited(t, w)
		if w.thresholdApplies() || w.resemblesOverload() {
			continue
		}
		// No plain call of the flows that count can fail, because the servers have unlimited handlers.
		if r.failed > 0 {
			t.Errorf("seed %d: %d of %d other calls fail or go to excluded endpoints (%v)\n\t%v", w.seed, r.failed, r.calls, r.lastError, w)
		}
	}
}

// runAudited runs a world with background traffic, and checks the safety rules. A request at an excluded
// endpoint counts as a failed call.
func runAudited(t *testing.T, w world) result {
	var a audit
	r := run(t, w, a.fleet)
	if a.tooOften > 0 {
		t.Errorf("seed %d: %d requests beyond the attempts of their calls\n\t%v", w.seed, a.tooOften, w)
	}
	if a.switches > 0 && !w.resemblesHang() {
		t.Errorf("seed %d: %d switches\n\t%v", w.seed, a.switches, w)
	}
	r.failed = min(r.failed+a.excluded, max(r.calls, 1))
	r.misjudged = a.switches > 0
	return r
}

// A stacking says whether the base of the HTTP transport is another transport of the library.
type stacking string

const (
	passedInner  stacking = "above a retrying base"             // its attempts count, since the user has passed it
	defaultInner stacking = "above a retrying DefaultTransport" // its attempts do not count
)

const innerAttempts = 2

var oneAttempt = settings{name: "1 attempt", maxAttempts: 1}

// backgroundKinds is the number of cases in backgroundFlow.
const backgroundKinds = 8

// backgroundFlow draws a flow of the given kind. busy is its rate if its calls are short.
func backgroundFlow(kind uint64, busy float64, r *rand.Rand) flow {
	f := flow{fault: none, traffic: steady, rate: oneOf(r, 0.3, 1, 3)}
	switch kind {
	case 0:
		f.name, f.fault = "cut streams", cutStream
		f.streams = seconds(oneOf(r, 5.0, 15, 25))
	case 1:
		f.name = "long polls"
		f.slow = 20 * time.Second
		f.longPoll = oneOf(r, true, false)
	case 2:
		f.name, f.fault = "a throttled customer", throttled
		f.rate = busy
		f.writes = oneOf(r, 0.0, 1)
	case 3:
		f.name, f.fault = "missing items", notFound
		f.rate = busy
	case 4:
		f.name, f.fault = "callers that cancel", abandoned
		f.rate = busy
		f.slow = oneOf(r, 0, 2*time.Second)
	case 5:
		f.name, f.fault = "short deadlines", expired
		f.rate = busy
		f.slow = oneOf(r, 0, 400*time.Millisecond)
	case 6:
		f.name = "no deadlines"
		f.noDeadline = true
		f.slow = oneOf(r, 0, 2*time.Second, 40*time.Second)
	case 7:
		f.name = "long responses"
		f.streams = seconds(oneOf(r, 20.0, 90))
	}
	return f
}

// drawBackground is like draw for TestBackgroundTraffic. The kinds of traffic are taken in turn.
func drawBackground(seed uint64) world {
	r := func(dimension string) *rand.Rand { return stream(seed, "background "+dimension) }
	w := lookups(seed)
	w.before, w.after = 10*time.Second, 0
	w.entry = oneOf(r("entry"), viaHTTP, viaHTTP, viaGRPC)
	w.replicas = oneOf(r("replicas"), 1, 1, 4)
	w.topology = oneOf(r("topology"), single, pods, standby, activePassive, activePassive)
	w.rate = oneOf(r("rate"), 0.1, 1, 1, 5)
	w.writes = oneOf(r("writes"), 0, 0.3, 1)
	w.timeout = oneOf(r("timeout"), 0, time.Second)
	w.retryAfter = oneOf(r("pause"), 0, time.Second)
	w.settings = oneOf(r("settings"), defaults, defaults, defaults, oneAttempt, threeAttempts, usualSettings[3], usualSettings[4])
	w.check = oneOf(r("check"), noCheck, shallowCheck)
	if w.topology == activePassive {
		w.check = shallowCheck // A one-way group needs a check.
	}
	if w.check != noCheck && (w.topology == pods || w.topology == standby) {
		w.check = wrongCheck
		w.badChecks = oneOf(r("excluded"), 1, len(w.hosts())-1)
	}
	if w.entry == viaHTTP && w.settings.maxAttempts > 0 {
		w.stacking = oneOf(r("stacking"), "", passedInner, defaultInner)
	}
	if r("busy").IntN(100) == 0 { // these worlds are rare and short, because each call costs CPU time
		w.rate = 1000
		w.before, w.lasts = time.Second, 7*time.Second
	}
	busy := w.rate * oneOf(r("share"), 0.25, 1)
	w.beside = []flow{backgroundFlow(seed%backgroundKinds, busy, r("flow"))}
	if second := r("second flow"); second.IntN(3) == 0 {
		kind := (seed + 1 + second.Uint64N(backgroundKinds-1)) % backgroundKinds
		w.beside = append(w.beside, backgroundFlow(kind, busy, second))
	}
	return w
}

// sendLimit returns how often the settings allow a request to be sent.
func (w world) sendLimit(op operation) int {
	switch {
	case op.action == write:
		return 1
	case w.settings == oneAttempt && w.stacking == passedInner:
		return innerAttempts
	}
	return cmp.Or(w.settings.maxAttempts, math.MaxInt)
}

// thresholdApplies reports whether the user's own breaker must count the background traffic: callers
// that give up after several times the usual latency are timeouts.
func (w world) thresholdApplies() bool {
	if w.settings.consecutiveFailures == 0 && w.settings.failureRatio == 0 {
		return false
	}
	return slices.ContainsFunc(w.beside, func(f flow) bool { return f.slow > 0 && f.fault != none })
}

// resemblesOverload reports whether some calls take many times the usual latency, and are not marked
// as long polls. Overload control can take these for a queue at the server. It also takes a 429 for
// load shedding if most endpoints are excluded.
func (w world) resemblesOverload() bool {
	mostExcluded := 2*w.badChecks > len(w.hosts())
	if mostExcluded && slices.ContainsFunc(w.beside, func(f flow) bool { return f.fault == throttled }) {
		return true
	}
	return slices.ContainsFunc(w.beside, func(f flow) bool { return f.slow > 0 && !f.longPoll })
}

// resemblesHang reports whether some callers always reach their deadlines before their responses. If
// other calls are rare, an active/passive group cannot tell that from a hang.
func (w world) resemblesHang() bool {
	return slices.ContainsFunc(w.beside, func(f flow) bool { return f.fault == expired && f.slow > 0 })
}

// exclusionTime is how long all replicas may take to act on a failing check.
const exclusionTime = 3 * time.Second

// audit counts what must not happen while the servers work.
type audit struct {
	mu                           sync.Mutex
	sendsLeft                    []int // by operation.id, less one
	switches, excluded, tooOften int
}

// number gives each call an ID, by which the servers count its requests.
func (a *audit) number(w world, call client) client {
	return func(ctx context.Context, op operation) error {
		a.mu.Lock()
		a.sendsLeft = append(a.sendsLeft, w.sendLimit(op))
		op.id = len(a.sendsLeft)
		a.mu.Unlock()
		if w.flowOf(op.flow).longPoll {
			ctx = breaker.WithLongPoll(ctx)
		}
		return call(ctx, op)
	}
}

func (a *audit) received(s *server, op operation) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sendsLeft[op.id-1]--
	if a.sendsLeft[op.id-1] < 0 {
		a.tooOften++
	}
	isRetry := a.sendsLeft[op.id-1] < s.world.sendLimit(op)-1
	if isRetry && s.world.flowOf(op.flow).fault == throttled {
		return // It may go to an excluded endpoint.
	}
	if since := time.Since(s.begins); s.check == wrongCheck && since > exclusionTime && s.world.inFault(since) {
		a.excluded++
	}
}

func (a *audit) switched(failover.Active) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.switches++
}

// fleet starts the library's clients.
func (a *audit) fleet(t *testing.T, w world) (clients []client) {
	members := make([]*gossip.Cluster, w.replicas)
	if w.replicas > 1 {
		virtual := nettest.NewVirtual(w.seed)
		for i := range members {
			members[i] = join(t, virtual, gossip.Config{Bind: memberAddress(i), Seeds: []string{memberAddress(0)}, JoinTimeout: -1, Logger: slog.New(slog.DiscardHandler)})
		}
		awaitMembers(members)
	}
	w.audit = a
	all := startServers(t, w)
	for _, member := range members {
		p, config := protocols[w.entry], groupConfig(w, member)
		if w.stacking != "" {
			p = httpProtocol{stacking: w.stacking}
		}
		if w.check != noCheck {
			config.HealthCheck = p.healthCheck(t, all)
		}
		config.Logger = slog.New(slog.DiscardHandler)
		config.Hooks.Switched = a.switched
		clients = append(clients, a.number(w, withFlowTimeouts(w, p.guarded(t, all, newGroup(t, config)))))
	}
	return clients
}
