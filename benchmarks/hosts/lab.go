package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Keys of the cluster.
var (
	defaultKey = strings.Repeat("a", 32)
	otherKey   = strings.Repeat("b", 32)
)

// lab is the environment of one scenario: replicas, the backend that they call, and a name server
// for both. Only the scenario's goroutine may call its methods. A failure of the lab itself ends
// that goroutine.
type lab struct {
	done     <-chan struct{} // closed to cancel the scenario
	began    time.Time
	programs *programs
	progress func(format string, args ...any)
	logFile  func(replica string) string

	net         *network.Network
	names       network.NameServer
	backend     *backend
	replicas    []*replica // including those that have exited
	unpublished bool       // do not publish replicas in DNS
	last        int        // number of the last host

	findings
}

func (l *lab) open() {
	var err error
	l.net, err = network.New()
	l.must(err)
	l.backend, err = newBackend(l.host(network.Host{IP4: netip.MustParseAddr("10.77.0.10"), IP6: netip.MustParseAddr("fd77::10")}), false)
	l.must(err)
	l.nameBackend(network.Domain)
}

// nameBackend publishes the backend's address in a domain.
func (l *lab) nameBackend(domain string) {
	l.names.Set("backend", domain, l.backend.host.IP4, l.backend.host.IP6)
}

// serveNames starts the name server.
func (l *lab) serveNames() {
	l.must(l.names.Serve(l.host(network.Host{IP4: network.DNS, IP6: network.DNS6})))
}

func (l *lab) close() {
	for _, r := range l.replicas {
		r.signal(syscall.SIGKILL)
		<-r.Done
	}
	l.names.Close()
	if l.backend != nil {
		l.backend.down()
	}
	if l.net != nil {
		l.net.Close()
	}
}

// must aborts the scenario if err, a failure of the lab itself, is not nil.
func (l *lab) must(err error) {
	if err != nil {
		l.broken = err
		runtime.Goexit()
	}
}

// sleep waits for d, or aborts the scenario if it is canceled.
func (l *lab) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-l.done:
		l.must(context.Canceled)
	}
}

// logf prints a line of progress.
func (l *lab) logf(format string, args ...any) {
	l.progress("%5.1f s  %s", time.Since(l.began).Seconds(), fmt.Sprintf(format, args...))
}

func (l *lab) host(h network.Host) *network.Host {
	l.must(l.net.Add(&h))
	return &h
}

// newHost adds a host with the next free address of each family in f.
func (l *lab) newHost(h network.Host, f family) *network.Host {
	l.last++
	if f != ipv6 {
		h.IP4 = netip.AddrFrom4([4]byte{10, 77, 1, byte(l.last)})
	}
	if f != ipv4 {
		h.IP6 = netip.MustParseAddr(fmt.Sprintf("fd77::1:%x", l.last))
	}
	return l.host(h)
}

// setup configures a replica. The zero value is a default replica on a new host.
type setup struct {
	name             string        // hostname
	host             *network.Host // where it runs; a new one if nil
	on               network.Host  // template for a new host, without addresses
	family           family        // address families of a new host
	version          string        // of the program
	cluster          string
	keys             []string
	seeds            string
	url              string  // of the backend
	rate             float64 // calls per second; none if negative
	services         int
	shadow           bool // run in shadow mode
	noAttemptTimeout bool // set no attempt timeout
}

// family selects the address families of a host.
type family int

const (
	ipv4 family = iota
	dualStack
	ipv6
)

// program returns the path of a version of the replica program, which it builds on first use.
func (l *lab) program(version string) string {
	file, err := l.programs.versions[version]()
	l.must(err)
	return file
}

// start starts a replica.
func (l *lab) start(s setup) *replica {
	if s.host == nil {
		s.host = l.newHost(s.on, s.family)
	}
	file := l.program(cmp.Or(s.version, present))
	if s.keys == nil {
		s.keys = []string{defaultKey}
	}
	cmd := exec.Command(file, //nolint:noctx // lab.close kills the process
		"-cluster", cmp.Or(s.cluster, "shop"), "-bind", ":7960", "-keys", strings.Join(s.keys, ","),
		"-seeds", cmp.Or(s.seeds, "dns+shop-gossip:7960"), "-url", cmp.Or(s.url, "http://backend:8080"),
		"-rate", fmt.Sprint(max(cmp.Or(s.rate, 10), 0)), "-extra-services", strconv.Itoa(max(s.services-1, 0)))
	if !s.noAttemptTimeout {
		cmd.Args = append(cmd.Args, "-timeout", "1s")
	}
	if s.shadow {
		cmd.Env = append(os.Environ(), "MURMURATION_SUSPEND=1")
	}
	r := &replica{name: s.name, host: s.host}
	l.must(r.launch(cmd, l.logFile(s.name)))
	l.replicas = append(l.replicas, r)
	l.publish()
	return r
}

// fleet starts the name server and n replicas, and waits until the replicas are coordinated.
func (l *lab) fleet(n int, s setup) []*replica {
	l.serveNames()
	all := l.startMany("old", n, s)
	l.awaitConverged(30 * time.Second)
	l.within(15*time.Second, "all are coordinated", all, coordinated)
	l.sleep(5 * time.Second) // The aggregators need a baseline.
	return all
}

// aggregators returns the replicas that are the aggregators of the backend.
func (l *lab) aggregators() (all []*replica) {
	by := map[string]*replica{}
	for _, r := range l.live() {
		by[r.latest().Health.Name] = r
	}
	for _, name := range quorum.Top(quorum.List(slices.Collect(maps.Keys(by))), "backend") {
		all = append(all, by[name])
	}
	return all
}

// startMany starts n numbered replicas at once.
func (l *lab) startMany(name string, n int, s setup) []*replica {
	l.program(cmp.Or(s.version, present))
	hosts := make([]*network.Host, n)
	for i := range hosts {
		hosts[i] = l.newHost(s.on, s.family)
	}
	var all []*replica
	for i, h := range hosts {
		s.name, s.host = name+strconv.Itoa(i), h
		all = append(all, l.start(s))
	}
	return all
}

// restart starts new replicas at once, with the names and hosts of replicas that have exited.
func (l *lab) restart(ended []*replica, s setup) []*replica {
	var all []*replica
	for _, r := range ended {
		s.name, s.host = r.name, r.host
		all = append(all, l.start(s))
	}
	return all
}

// publish updates the DNS records of the live replicas.
func (l *lab) publish() {
	if l.unpublished {
		return
	}
	in := map[string][]netip.Addr{}
	for _, r := range l.live() {
		domain := cmp.Or(r.host.Domain, network.Domain)
		for _, a := range []netip.Addr{r.host.IP4, r.host.IP6} {
			if a.IsValid() && !slices.Contains(in[domain], a) {
				in[domain] = append(in[domain], a)
			}
		}
	}
	for domain, addrs := range in {
		l.names.Set("shop-gossip", domain, addrs...)
	}
}

func (l *lab) live() []*replica {
	return slices.DeleteFunc(slices.Clone(l.replicas), func(r *replica) bool { return !r.Alive() })
}

// end sends a signal to all given replicas, and waits until they have exited.
func (l *lab) end(how syscall.Signal, all ...*replica) {
	for _, r := range all {
		r.signal(how)
	}
	deadline := time.Now().Add(20 * time.Second)
	for _, r := range all {
		select {
		case <-r.Done:
		case <-time.After(time.Until(deadline)):
			l.errorf("%s has not exited 20 s after the signal", r.name)
			r.signal(syscall.SIGKILL)
			<-r.Done
		case <-l.done:
			l.must(context.Canceled)
		}
	}
	l.publish()
}
