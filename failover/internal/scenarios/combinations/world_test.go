package combinations

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// timeKind says on which clock a world runs.
type timeKind int

const (
	inVirtualTime timeKind = iota
	inRealTime
)

// load says what happens in a world.
type load string

const (
	ordinary load = "ordinary"
	busy     load = "busy"  // There are enough calls to engage the limiter and the aggregators.
	quiet    load = "quiet" // There are no faults and no changes, so calls must succeed.
)

// A world is everything that one seed draws.
type world struct {
	*results
	seed      uint64
	dice      dice // for the goroutine that runs the world
	clock     timeKind
	load      load
	start     time.Time
	length    time.Duration // of the faults and the changes
	members   int           // zero without a cluster
	logs      bool
	telemetry bool

	logger   *slog.Logger
	network  *nettest.Virtual // carries the gossip
	services []*service       // each calls the next
	servers  map[string]*server
	replicas []atomic.Pointer[replica]

	callsByID sync.Map // from a call's id in decimal to the *call
	uploads   sync.Map // from a *call to its first *upload
	lastError atomic.Pointer[error]
}

func drawWorld(seed uint64, r *results, clock timeKind) *world {
	d := newDice(seed, 0)
	w := &world{
		results: r, seed: seed, dice: d, clock: clock, load: drawLoad(d), start: time.Now(),
		length:    pick(d, 6*time.Second, 12*time.Second, 20*time.Second),
		members:   pick(d, 0, 0, 0, 0, 1, 2, 3, 3, 4, 5),
		logs:      d.chance(.6),
		telemetry: d.chance(.25),
		logger:    slog.New(slog.NewJSONHandler(libraryLog{r}, nil)),
		network:   nettest.NewVirtual(seed),
		servers:   map[string]*server{},
	}
	if w.load == busy {
		w.length = 24 * time.Second
		w.telemetry = false
	}
	w.replicas = make([]atomic.Pointer[replica], max(w.members, 1))
	w.services = []*service{w.drawService(0)}
	if d.chance(1.0 / 3) {
		w.services[0].next = w.drawService(1)
		w.services = append(w.services, w.services[0].next)
	}
	r.description = w.describe()
	return w
}

func drawLoad(d dice) load {
	forBusy, forQuiet := d.IntN(100), d.IntN(100)
	if forBusy < *busyPercent {
		return busy
	}
	if forQuiet < *quietPercent {
		return quiet
	}
	return ordinary
}

func (w *world) describe() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s, %d members, %v, logs %t, telemetry %t", w.load, w.members, w.length, w.logs, w.telemetry)
	for _, s := range w.services {
		fmt.Fprintf(&b, "\n%s: %+v", s.name, s.features)
		for _, srv := range s.servers {
			fmt.Fprintf(&b, "\n  %s: %v", srv.addr, srv.phases)
		}
	}
	return b.String()
}

// run runs the world until everything in it is closed.
func (w *world) run() {
	var wg sync.WaitGroup
	for _, srv := range w.servers {
		stop := srv.start()
		defer stop()
		wg.Go(srv.applyNetworkFaults)
	}
	for i := range w.replicas {
		w.replicas[i].Store(w.newReplica(i, w.dice))
	}
	w.startTraffic(&wg)
	w.startInspections(&wg)
	if w.load != quiet {
		w.startChanges(&wg)
		w.startPartition(&wg)
	}
	wg.Wait()

	judgesRecovery := w.dice.chance(.3)
	if w.clock == inVirtualTime {
		w.checkQuiet()
		if judgesRecovery {
			w.checkRecovery()
			w.checkIdle()
		}
	}

	w.closeDuringCalls()
	for i := range w.replicas {
		for range 5 {
			w.replicas[i].Load().inspect(w.dice)
		}
	}
	if w.clock == inVirtualTime {
		w.checkClosed()
	}
}

// closeDuringCalls closes all replicas with calls in flight.
func (w *world) closeDuringCalls() {
	var wg sync.WaitGroup
	for range 20 {
		w.startCall(&wg, w.dice, 0)
	}
	for i := range w.replicas {
		d := w.dice.fork()
		wg.Go(func() { w.replicas[i].Load().close(d) })
	}
	wg.Wait()
}

func (w *world) elapsed() time.Duration { return time.Since(w.start) }

// sleepUntil waits until a time since the start.
func (w *world) sleepUntil(at time.Duration) { time.Sleep(at - w.elapsed()) }

// calm reports whether the faults and the changes are over.
func (w *world) calm() bool { return w.elapsed() >= w.length }

// servingReplicas returns how many replicas make the calls from the first service to the second.
// They are the last ones.
func (w *world) servingReplicas() int { return (len(w.replicas) + 1) / 2 }

// refusingAddr belongs to no service, and always refuses connections.
const refusingAddr = "127.2.0.1:80"

// dial is the only way in which the clients of a world connect.
func (w *world) dial(ctx context.Context, addr string) (net.Conn, error) {
	w.checkNotClosed("a dial")
	if addr == refusingAddr {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	srv, ok := w.servers[addr]
	if !ok {
		return nil, &net.DNSError{Err: "no such host", Name: addr, IsNotFound: true}
	}
	return srv.host.dial(ctx)
}
