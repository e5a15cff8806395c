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

	"github.com/murmuration-go/murmuration/benchmarks/hosts/internal/network"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// Keys of the cluster.
var (
	usualKey = strings.Repeat("a", 32)
	otherKey = strings.Repeat("b", 32)
)

// lab is a small data centre of its own for one scenario: replicas, the backend that they call, and a
// name server that knows where both are. Its methods are for the scenario's goroutine; what goes wrong
// with the lab itself ends that.
type lab struct {
	done     <-chan struct{} // closed if the scenario is to end early
	began    time.Time
	programs *programs
	progress func(format string, args ...any)
	logFile  func(replica string) string

	net      *network.Network
	names    network.Names
	backend  *backend
	replicas []*replica // all that there have been
	unnamed  bool       // the name server does not get to know new replicas
	last     int        // number of the last host

	verdict
}

func (l *lab) open() {
	var err error
	l.net, err = network.New()
	l.must(err)
	l.backend, err = newBackend(l.host(network.Host{IP4: netip.MustParseAddr("10.77.0.10"), IP6: netip.MustParseAddr("fd77::10")}), false)
	l.must(err)
	l.nameBackend(network.Domain)
}

// nameBackend has the hosts of a domain find the backend.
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

// must ends the scenario if the lab itself does not work.
func (l *lab) must(err error) {
	if err != nil {
		l.broken = err
		runtime.Goexit()
	}
}

// sleep lets things happen for a while.
func (l *lab) sleep(d time.Duration) {
	select {
	case <-time.After(d):
	case <-l.done:
		l.must(context.Canceled)
	}
}

// say tells whoever watches what happens.
func (l *lab) say(format string, args ...any) {
	l.progress("%5.1f s  %s", time.Since(l.began).Seconds(), fmt.Sprintf(format, args...))
}

func (l *lab) host(h network.Host) *network.Host {
	l.must(l.net.Add(&h))
	return &h
}

// newHost adds a host with the next address of each kind that it is to have.
func (l *lab) newHost(h network.Host, f family) *network.Host {
	l.last++
	if f != six {
		h.IP4 = netip.AddrFrom4([4]byte{10, 77, 1, byte(l.last)})
	}
	if f != four {
		h.IP6 = netip.MustParseAddr(fmt.Sprintf("fd77::1:%x", l.last))
	}
	return l.host(h)
}

// setup is how a replica is to be. Its zero value stands for a usual one, on a host of its own.
type setup struct {
	name     string        // of the host, as the replica sees it
	host     *network.Host // where it runs; a new one if nil
	on       network.Host  // how a new host is to be, but for its addresses
	family   family        // which addresses a new host has
	version  string        // of the program
	cluster  string
	keys     []string
	seeds    string
	url      string  // of the backend
	rate     float64 // calls a second; none if negative
	services int
	watches  bool // it is in shadow mode
	patient  bool // its attempts have no timeout of their own
}

// family says which addresses a host has.
type family int

const (
	four family = iota
	both
	six
)

// program builds a version of the replica program, unless it is there.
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
		s.keys = []string{usualKey}
	}
	cmd := exec.Command(file, //nolint:noctx // lab.close kills the process
		"-cluster", cmp.Or(s.cluster, "shop"), "-bind", ":7960", "-keys", strings.Join(s.keys, ","),
		"-seeds", cmp.Or(s.seeds, "dns+shop-gossip:7960"), "-url", cmp.Or(s.url, "http://backend:8080"),
		"-rate", fmt.Sprint(max(cmp.Or(s.rate, 10), 0)), "-extra-services", strconv.Itoa(max(s.services-1, 0)))
	if !s.patient {
		cmd.Args = append(cmd.Args, "-timeout", "1s")
	}
	if s.watches {
		cmd.Env = append(os.Environ(), gossip.SuspendVariable+"=1")
	}
	r := &replica{name: s.name, host: s.host}
	l.must(r.launch(cmd, l.logFile(s.name)))
	l.replicas = append(l.replicas, r)
	l.publish()
	return r
}

// fleet starts the name server and replicas, and waits until these are at work.
func (l *lab) fleet(n int, s setup) []*replica {
	l.serveNames()
	all := l.many("old", n, s)
	l.whole(30 * time.Second)
	l.within(15*time.Second, "all are coordinated", all, coordinated)
	l.sleep(5 * time.Second) // so that the stewards know what is usual
	return all
}

// stewards are those who decide about the backend.
func (l *lab) stewards() (all []*replica) {
	by := map[string]*replica{}
	for _, r := range l.live() {
		by[r.now().Health.Name] = r
	}
	for _, name := range quorum.Top(quorum.List(slices.Collect(maps.Keys(by))), "backend") {
		all = append(all, by[name])
	}
	return all
}

// many starts numbered replicas, all at once.
func (l *lab) many(name string, n int, s setup) []*replica {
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

// again starts replicas anew, all at once, on the hosts where others have ended.
func (l *lab) again(ended []*replica, s setup) []*replica {
	var all []*replica
	for _, r := range ended {
		s.name, s.host = r.name, r.host
		all = append(all, l.start(s))
	}
	return all
}

// publish has the name server know the addresses of the live replicas.
func (l *lab) publish() {
	if l.unnamed {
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

// end ends replicas, all at once, and waits for them.
func (l *lab) end(how syscall.Signal, all ...*replica) {
	for _, r := range all {
		r.signal(how)
	}
	deadline := time.Now().Add(20 * time.Second)
	for _, r := range all {
		select {
		case <-r.Done:
		case <-time.After(time.Until(deadline)):
			l.wrong("%s has not ended 20 s after it was told to", r.name)
			r.signal(syscall.SIGKILL)
			<-r.Done
		case <-l.done:
			l.must(context.Canceled)
		}
	}
	l.publish()
}
