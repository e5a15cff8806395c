package rootcause

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/otel"
)

const (
	servicePort = ":8080"
	gossipPort  = ":7960"
)

// A world runs a plan, and collects what the views say.
type world struct {
	*plan
	gossip *nettest.Virtual
	tracer *sdktrace.TracerProvider
	traces traces
	hosts  map[string][]*pod // by IP address, service or program
	origin atomic.Pointer[time.Time]

	mu         sync.Mutex
	random     *rand.Rand
	conns      []*conn
	statements []statement
	records    []failover.Incident
	strained   map[*service]bool // requests have queued there for a tenth of the deadline, so it is not healthy
	requests   outcomes          // of the entry service, during the fault
	recent     outcomes          // the same, shortly before askAt
	reached    map[*service]int  // the calls to each service, shortly before askAt
}

type outcomes struct{ all, failed int }

func (o *outcomes) add(err error) {
	o.all++
	if err != nil {
		o.failed++
	}
}

type pod struct {
	*service
	w  *world
	ip string

	worker     chan struct{}
	listener   atomic.Pointer[listener]
	stopServer func()
	quota      providerQuota

	// running is set once the process has the following fields. What it reports after an exit is ignored.
	running atomic.Bool
	member  *gossip.Cluster
	metrics *sdkmetric.ManualReader
	groups  []*failover.Group
	clients []func(context.Context) error // in the order of calls
	closers []func()

	answers   []answer            // one for each second; only watch writes them
	incidents []failover.Incident // guarded by world.mu
}

func (p *pod) addr() string { return p.ip + servicePort }

func (p *pod) isLatecomer() bool { return slices.Index(p.pods, p) >= p.size-p.latecomers }

// fault returns the fault of which p is the culprit, or nil. Of several, it is the latest that has begun.
func (p *pod) fault() (found *fault) {
	for _, f := range p.w.faults {
		if f.strikes(p) && (found == nil || f.begins <= p.w.now()) {
			found = f
		}
	}
	return found
}

func (f *fault) strikes(p *pod) bool {
	return f.culprit == p.service && (!f.onePod || p == p.pods[f.pod])
}

func (p *pod) guilty() bool { return p.fault() != nil }

// suffers reports whether p has the symptom at this moment.
func (p *pod) suffers(symptom kind) bool {
	f := p.fault()
	if f == nil {
		return false
	}
	return f.symptom == symptom && p.w.between(f.begins, f.ends)
}

// now returns the time since the fault began.
func (w *world) now() time.Duration { return time.Since(*w.origin.Load()) }

func (w *world) beginFaultIn(d time.Duration) { w.origin.Store(new(time.Now().Add(d))) }

func (w *world) between(from, to time.Duration) bool { return from <= w.now() && w.now() < to }

func (w *world) sleepUntil(at time.Duration) { time.Sleep(at - w.now()) }

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// chance returns a number that is uniform in [0, 1).
func (w *world) chance() float64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.Float64()
}

func (w *world) pods() (all []*pod) {
	for _, s := range w.services {
		all = append(all, s.pods...)
	}
	return all
}

func (w *world) runningPods() []*pod {
	return filter(w.pods(), func(p *pod) bool { return p.running.Load() })
}

// worldsRun numbers the services of each world. The server middleware remembers for the whole process
// which dependencies are optional, so a name that is used again would carry that into the next world.
var worldsRun atomic.Int64

// run runs a plan, which can be done only once.
func (p *plan) run(t *testing.T) *world {
	suffix := strconv.FormatInt(worldsRun.Add(1), 10)
	for _, s := range p.services {
		s.name += suffix
	}
	w := &world{
		plan: p, random: rand.New(rand.NewPCG(p.seed, 2)),
		hosts: map[string][]*pod{}, strained: map[*service]bool{}, reached: map[*service]int{},
	}
	virtualtime.Replay(t, p.name(), func(t *testing.T) {
		w.gossip = nettest.NewVirtual(p.seed)
		ctx := network.With(t.Context(), w.gossip.Open)
		w.beginFaultIn(time.Hour)
		w.start(ctx)
		w.beginFaultIn(warmUp)
		var running sync.WaitGroup
		for _, s := range w.where(func(s *service) bool { return s.tier == 0 && s.rate > 0 }) {
			running.Go(func() { w.load(s) })
		}
		for _, f := range w.faults {
			for _, p := range filter(w.pods(), f.strikes) {
				running.Go(func() { p.strike(ctx, f) })
			}
		}
		for _, p := range filter(w.pods(), (*pod).isLatecomer) {
			running.Go(func() {
				w.sleepUntil(joinAt)
				p.startProcess(ctx)
			})
		}
		running.Go(w.watch)
		running.Wait()
		w.stop()
		time.Sleep(time.Hour) // The goroutines of memberlist and gRPC end when they time out.
	})
	w.readTraces()
	return w
}

func (w *world) start(ctx context.Context) {
	w.startTracing()
	for i, s := range w.services {
		for j := range s.size {
			p := &pod{service: s, w: w, ip: fmt.Sprintf("10.0.%d.%d", i, j+1), worker: make(chan struct{}, 1)}
			s.pods = append(s.pods, p)
			w.hosts[p.ip] = []*pod{p}
			p.listen()
		}
		w.hosts[s.name] = s.pods
		w.hosts[w.program(s)] = s.pods
	}
	for _, p := range w.pods() {
		if len(p.calls) == 0 || p.isLatecomer() {
			continue // A leaf has no clients, and so no reason to join.
		}
		p.startProcess(ctx)
		time.Sleep(37 * time.Millisecond) // Real processes do not tick in the same instant.
	}
}

// startProcess gives a pod its telemetry, its member of the cluster and its clients.
func (p *pod) startProcess(ctx context.Context) {
	w := p.w
	p.metrics = sdkmetric.NewManualReader()
	meters := sdkmetric.NewMeterProvider(sdkmetric.WithReader(p.metrics))
	telemetry := must(otel.New(otel.WithMeterProvider(meters), otel.WithTracerProvider(w.tracer), otel.WithFewMetrics()))
	if w.clustered {
		hooks := telemetry.Gossip()
		measure := hooks.Incident
		hooks.Incident = func(r gossip.Incident) {
			p.record(r)
			measure(r)
		}
		p.member = p.join(ctx, hooks)
	}
	for _, e := range p.calls {
		p.connect(e.to, telemetry)
	}
	p.running.Store(true)
}

func (p *pod) join(ctx context.Context, hooks gossip.Hooks) *gossip.Cluster {
	return must(gossip.Join(ctx, gossip.Config{
		Cluster: "shop", Program: p.w.program(p.service), Bind: p.ip + gossipPort, Seeds: p.w.seeds(),
		AllowPlaintext: true, Logger: slog.New(logSink{p}), Hooks: hooks,
	}))
}

// seeds returns the gossip addresses of up to three running members.
func (w *world) seeds() (addrs []string) {
	for _, p := range w.runningPods() {
		addrs = append(addrs, p.member.Addr())
	}
	return addrs[max(len(addrs)-3, 0):]
}

func (w *world) stop() {
	for _, p := range w.pods() {
		for _, closeClient := range p.closers {
			closeClient()
		}
	}
	for _, p := range w.pods() {
		p.stopServer()
		if p.member != nil {
			p.member.Close()
		}
	}
	for _, c := range w.connections() {
		c.Close()
	}
}

func (w *world) connections() []*conn {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.conns)
}

// restart stops the server of a pod that is no member for the given time.
func (p *pod) restart(down time.Duration) {
	p.stopServer()
	time.Sleep(down)
	p.listen()
}

// strike causes and ends the symptoms that are not in a handler.
func (p *pod) strike(ctx context.Context, f *fault) {
	w := p.w
	if f.symptom == leaves {
		member := p.join(ctx, gossip.Hooks{})
		w.sleepUntil(f.begins)
		if err := member.Leave(ctx); err != nil {
			panic(err)
		}
		member.Close()
		p.restart(f.ends - w.now())
		return
	}
	w.sleepUntil(f.begins)
	switch f.symptom {
	case down:
		p.running.Store(false)
		p.stopServer()
		if p.member != nil {
			p.member.Close()
		}
		w.sleepUntil(f.ends - time.Millisecond) // The next fault may stop the pod again.
		p.listen()
	case crashLoop:
		for w.now() < faultEnds {
			p.restart(min(crashLoopDown, faultEnds-w.now()))
			time.Sleep(crashLoopUp)
		}
	case rolling:
		time.Sleep(time.Duration(slices.Index(p.pods, p)) * 2 * restartTime)
		p.restart(restartTime)
	case cut:
		if f.isolated {
			w.gossip.Split(p.ip + gossipPort)
		}
		w.sleepUntil(faultEnds)
		w.gossip.Split()
		for _, c := range w.connections() {
			c.wake()
		}
	}
}
