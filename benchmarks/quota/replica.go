package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
)

const hostname = "quota" // of all processes

// The replicas on each side of a partition run as a different user, by which the firewall
// identifies their packets, and have addresses with a common prefix.
var sides = [2]struct {
	user    uint32
	network string
}{{40001, "127.1.0."}, {40002, "127.2.0."}}

// partition makes the firewall drop all packets between the two sides.
func (l *lab) partition() error {
	var rules []string
	for i, s := range sides {
		rules = append(rules, fmt.Sprintf("meta skuid %d ip daddr %s0/24 drop", s.user, sides[1-i].network))
	}
	return l.host.FilterOutput(rules...)
}

// replica is a process that calls the vendor.
type replica struct {
	*program.Process
	name  string
	side  int
	addr  string
	rate  float64       // calls per second that its users make
	ready chan struct{} // closed when the replica accepts commands
}

// start starts a replica.
func (l *lab) start(side int) (*replica, error) {
	l.started++
	r := &replica{name: fmt.Sprint("replica", l.started), side: side, addr: fmt.Sprintf("%s%d:7960", sides[side].network, l.started)}
	cmd := exec.Command(l.program, "-quiet", //nolint:noctx // lab.stop ends the process
		"-bind", r.addr, "-seeds", l.seeds(), "-keys", strings.Repeat("k", 32),
		"-services", "vendor", "-url", "http://"+vendorAddr, "-deadline", "1s", "-idle-conns", "100",
		"-limiter", l.limiter, "-limit", fmt.Sprint(l.limit), "-burst", strconv.Itoa(burst), fmt.Sprint("-minute=", l.minute))
	start := func() error { return l.host.StartAs(sides[side].user, cmd, hostname) }
	logFile := ""
	if l.logs != "" {
		logFile = filepath.Join(l.logs, r.name+".log")
	}
	r.ready = make(chan struct{})
	var err error
	if r.Process, err = program.Start(cmd, start, logFile, func(struct{}) { close(r.ready) }); err != nil {
		return nil, err
	}
	l.replicas = append(l.replicas, r)
	return r, nil
}

func (r *replica) awaitReady() error {
	select {
	case <-r.ready:
		return nil
	case <-r.Done:
		return errors.Join(fmt.Errorf("%s did not start: %s", r.name, strings.Join(r.Log(), "\n")), r.Err)
	}
}

// seeds returns the addresses of up to three running replicas.
func (l *lab) seeds() string {
	var all []string
	for _, r := range l.replicas {
		if len(all) < 3 {
			all = append(all, r.addr)
		}
	}
	return strings.Join(all, ",")
}

// demand sets the calls per second of a replica.
func (l *lab) demand(r *replica, rate float64) {
	l.tally()
	r.rate = rate
	fmt.Fprintln(r.Input, "demand", rate)
}

// tally adds to l.possible the calls that a perfect limiter would have completed since the last
// tally.
func (l *lab) tally() {
	wanted, now := 0., time.Now()
	for _, r := range l.replicas {
		wanted += r.rate
	}
	l.possible += min(wanted, l.limit) * now.Sub(l.tallied).Seconds()
	l.tallied = now
}

// stop asks a replica to leave, and returns a function that waits for it to exit.
func (l *lab) stop(r *replica) (wait func()) {
	l.tally()
	l.replicas = slices.DeleteFunc(slices.Clone(l.replicas), func(other *replica) bool { return other == r })
	r.Signal(syscall.SIGTERM)
	kill := time.AfterFunc(10*time.Second, func() { r.Signal(os.Kill) })
	return func() {
		<-r.Done
		kill.Stop()
	}
}
