//go:build unix

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// This file tests active/passive failover with fleets of real processes on loopback.

const (
	maxSwitchDelay  = 3 * time.Second // from the first failed attempt, or from when a failback is due
	maxSwitchSpread = time.Second     // between the first and the last replica

	failbackAfter = 2 * time.Second
	callInterval  = 100 * time.Millisecond  // of each replica
	steadyPeriod  = 1500 * time.Millisecond // of calls that a test observes before and after each switch
	// routingSlack is how long after a switch an attempt may start that was routed before it.
	routingSlack = 100 * time.Millisecond
)

var fleetSizes = []int{3, 12}

// outage is a pair of servers that respond with their names, and a way to break the primary.
type outage struct {
	primary, standby string // addresses
	begin, end       func()
}

func TestStandbyHTTP(t *testing.T) {
	testenv.SlowOnly(t, "it runs six fleets for about 10 s each")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	// Twelve replicas with the race detector can overload two cores, so only three run with it.
	binaries := map[int]string{3: self, 12: build(t, ".", "test", "-c", "-vet=off")}
	for _, size := range fleetSizes {
		for _, fault := range []string{"killed", "hangs", "503"} {
			t.Run(fmt.Sprintf("%d/%s", size, fault), func(t *testing.T) {
				testenv.Timed(t, func(t testing.TB) {
					replica := func(args ...string) *exec.Cmd { return roleCommand(binaries[size], "replica", args...) }
					testFailoverAndFailback(t, size, replica, httpOutage(t, binaries[size], fault))
				})
			})
		}
	}
}

func TestStandbyRedis(t *testing.T) {
	testenv.SlowOnly(t, "it runs four fleets for about 10 s each")
	program(t, "redis-server")
	example := build(t, "./standby", "build")
	replica := func(args ...string) *exec.Cmd { return exec.Command(example, args...) }
	for _, size := range fleetSizes {
		for _, fault := range []string{"killed", "hangs"} {
			t.Run(fmt.Sprintf("%d/%s", size, fault), func(t *testing.T) {
				testenv.Timed(t, func(t testing.TB) { testFailoverAndFailback(t, size, replica, redisOutage(t, fault)) })
			})
		}
	}
}

// build compiles a package with a go subcommand, and returns the path of the binary.
func build(t testing.TB, pkg string, subcommand ...string) string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "replica")
	if out, err := exec.Command("go", append(subcommand, "-o", binary, pkg)...).CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", pkg, err, out)
	}
	return binary
}

func httpOutage(t testing.TB, binary, fault string) outage {
	serve := func(name, address string) *process {
		return startProcess(t, roleCommand(binary, "server", name, address))
	}
	primary, standby := serve("primary", "127.0.0.1:0"), serve("standby", "127.0.0.1:0")
	send := func(sig syscall.Signal) func() { return func() { primary.signal(t, sig) } }
	o := outage{primary: primary.address, standby: standby.address}
	switch fault {
	case "killed":
		o.begin, o.end = primary.kill, func() { serve("primary", primary.address) }
	case "hangs":
		o.begin, o.end = send(syscall.SIGSTOP), send(syscall.SIGCONT)
	case "503":
		o.begin, o.end = send(syscall.SIGUSR1), send(syscall.SIGUSR1)
	}
	return o
}

func redisOutage(t testing.TB, fault string) outage {
	serve := func(name string, port int) *server {
		s := startRedisAt(t, port)
		client := redis.NewClient(&redis.Options{Addr: s.addr, MaxRetries: -1, DialerRetries: 1})
		defer client.Close()
		eventually(t, func(ctx context.Context) error { return client.Set(ctx, "greeting", name, 0).Err() })
		return s
	}
	port := free(t)
	primary, standby := serve("primary", port), serve("standby", free(t))
	send := func(sig syscall.Signal) func() { return func() { primary.signal(sig) } }
	o := outage{primary: primary.addr, standby: standby.addr}
	switch fault {
	case "killed":
		o.begin, o.end = send(syscall.SIGKILL), func() { serve("primary", port) }
	case "hangs":
		o.begin, o.end = send(syscall.SIGSTOP), send(syscall.SIGCONT)
	}
	return o
}

// testFailoverAndFailback takes a fleet through an outage of the primary and its recovery.
func testFailoverAndFailback(t testing.TB, size int, replica func(args ...string) *exec.Cmd, o outage) {
	var f fleet
	for range size {
		args := []string{"-primary", o.primary, "-standby", o.standby, "-failback-after", failbackAfter.String(), "-interval", callInterval.String()}
		if len(f) > 0 {
			args = append(args, "-seeds", f[0].address)
		}
		f = append(f, startProcess(t, replica(args...)))
	}
	for _, p := range f {
		p.await(t, "a complete cluster", func(e event) bool { return e.Msg == "call" && e.Replicas == size })
	}
	f.awaitSteadyCalls(t, "primary")

	broken := time.Now()
	o.begin()
	over := f.awaitSwitch(t, "standby", "failure")
	f.awaitSteadyCalls(t, "standby")

	// The primary recovers at some time during o.end. Both bounds count from its start, which makes
	// the upper one slightly stricter.
	failbackDue := time.Now().Add(failbackAfter)
	o.end()
	back := f.awaitSwitch(t, "primary", "failback")
	f.awaitSteadyCalls(t, "primary")
	stopAll(t, f)

	attempts := f.events("attempt")
	i := slices.IndexFunc(attempts, func(e event) bool { return e.Error != "" && e.Time.After(broken) })
	if i < 0 {
		t.Fatal("the fleet switched although no attempt failed")
	}
	firstFailure := attempts[i].Time
	over.check(t, "failover", broken, firstFailure)
	back.check(t, "failback", failbackDue, failbackDue)
	if n := len(f.events("switched")); n != 2*size {
		t.Errorf("%d replicas switched %d times in all, want twice each", size, n)
	}
	checkOneEndpointAtATime(t, attempts, over, back)

	calls := f.events("call")
	lost := slices.DeleteFunc(slices.Clone(calls), func(e event) bool { return e.Error == "" })
	if len(lost) > 0 {
		t.Errorf("%d calls were lost, the first %v after the fault: %s", len(lost), lost[0].Time.Sub(broken), lost[0].Error)
	}
	t.Logf("failover %.2f s after the first failure (%.2f s after the fault), spread %.3f s; failback %.2f s after it was due, spread %.3f s; %d of %d calls lost",
		over.last.Sub(firstFailure).Seconds(), over.last.Sub(broken).Seconds(), over.spread().Seconds(),
		back.last.Sub(failbackDue).Seconds(), back.spread().Seconds(), len(lost), len(calls))
}

// checkOneEndpointAtATime checks that each attempt outside a switch went to the active endpoint.
func checkOneEndpointAtATime(t testing.TB, attempts []event, over, back switchTimes) {
	t.Helper()
	var stray []event
	for _, e := range attempts {
		began, want := e.Time.Add(-e.Latency), "primary"
		if began.After(over.decided) && began.Before(back.decided) {
			want = "standby"
		}
		if e.Endpoint != want && !over.covers(began) && !back.covers(began) {
			stray = append(stray, e)
		}
	}
	if len(stray) > 0 {
		t.Errorf("%d attempts went to the passive endpoint outside a switch, the first: %s", len(stray), stray[0].line)
	}
}

// fleet is the replicas of one test.
type fleet []*process

// events returns the events of all replicas that have the given message, ordered by time.
func (f fleet) events(msg string) []event {
	var all []event
	for _, p := range f {
		for _, e := range p.log() {
			if e.Msg == msg {
				all = append(all, e)
			}
		}
	}
	slices.SortFunc(all, func(a, b event) int { return a.Time.Compare(b.Time) })
	return all
}

// awaitSteadyCalls waits until each replica gets a response from a server steadyPeriod from now.
func (f fleet) awaitSteadyCalls(t testing.TB, server string) {
	t.Helper()
	end := time.Now().Add(steadyPeriod)
	for _, p := range f {
		p.await(t, "a response from the "+server, func(e event) bool { return e.Msg == "call" && e.Value == server && e.Time.After(end) })
	}
}

// awaitSwitch waits until Hooks.Switched has reported an endpoint in all replicas.
func (f fleet) awaitSwitch(t testing.TB, endpoint, reason string) switchTimes {
	t.Helper()
	var decided, reported []time.Time
	for _, p := range f {
		e := p.await(t, "a switch to the "+endpoint, func(e event) bool { return e.Msg == "switched" && e.Endpoint == endpoint })
		if e.Reason != reason {
			t.Errorf("the reason for the switch to the %s is %q, want %q", endpoint, e.Reason, reason)
		}
		decided, reported = append(decided, e.Since), append(reported, e.Time)
	}
	return switchTimes{
		decided: slices.MinFunc(decided, time.Time.Compare),
		first:   slices.MinFunc(reported, time.Time.Compare),
		last:    slices.MaxFunc(reported, time.Time.Compare),
	}
}

// switchTimes says when a switch was decided, and when the first and the last replica reported it.
type switchTimes struct{ decided, first, last time.Time }

func (s switchTimes) spread() time.Duration { return s.last.Sub(s.first) }

// covers reports whether an attempt that began at the given time may have gone to either endpoint.
func (s switchTimes) covers(began time.Time) bool {
	return !began.Before(s.decided) && began.Before(s.last.Add(routingSlack))
}

// check tests that the replicas switched together, not before earliest, and soon after due.
func (s switchTimes) check(t testing.TB, name string, earliest, due time.Time) {
	t.Helper()
	if s.first.Before(earliest) {
		t.Errorf("the %s came %v too early", name, earliest.Sub(s.first))
	}
	if delay := s.last.Sub(due); delay > maxSwitchDelay {
		t.Errorf("the %s took %v, want at most %v", name, delay, maxSwitchDelay)
	}
	if s.spread() > maxSwitchSpread {
		t.Errorf("the %s reached the last replica %v after the first, want at most %v", name, s.spread(), maxSwitchSpread)
	}
}
