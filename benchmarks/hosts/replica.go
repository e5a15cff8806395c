package main

import (
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/hosts/internal/network"
	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
	"github.com/murmuration-go/murmuration/gossip"
)

// replica is a process of the replica program on a host.
type replica struct {
	*program.Process
	name string
	host *network.Host

	mu     sync.Mutex
	told   bool // to end
	sights []sight
}

// sight is what a replica saw at a time.
type sight struct {
	at        time.Time
	Health    gossip.Health     `json:"health"`
	Endpoints []gossip.Endpoint `json:"endpoints"`
	Calls     calls             `json:"calls"`
	Errors    []string          `json:"errors"`
	Took      took              `json:"took"`
}

// launch starts the process on the replica's host. If logFile is not empty, it receives the log.
func (r *replica) launch(cmd *exec.Cmd, logFile string) (err error) {
	r.Process, err = program.Start(cmd, func() error { return r.host.Start(cmd, r.name) }, logFile, func(s sight) {
		s.at = time.Now()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.sights = append(r.sights, s)
	})
	return err
}

// now is the last thing that the replica has said.
func (r *replica) now() sight {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.sights) == 0 {
		return sight{}
	}
	return r.sights[len(r.sights)-1]
}

// since is what the replica has seen from a time on.
func (r *replica) since(t time.Time) []sight {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := len(r.sights)
	for i > 0 && !r.sights[i-1].at.Before(t) {
		i--
	}
	return r.sights[i:]
}

// calls are those that have ended since a time, and the errors of those that were lost. If many were, some
// errors are missing.
func (r *replica) calls(since time.Time) (c calls, errs []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var before, now sight
	for _, s := range r.sights {
		if s.at.After(since) {
			errs = append(errs, s.Errors...)
		} else {
			before = s
		}
		now = s
	}
	return now.Calls.minus(before.Calls), errs
}

// lastLoss is when a call was last lost.
func (r *replica) lastLoss() (at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := 0
	for _, s := range r.sights {
		if n := s.Calls.lost(); n > before {
			before, at = n, s.at
		}
	}
	return at
}

// logged reports whether a line of the log has all these words.
func (r *replica) logged(words ...string) bool {
	return slices.ContainsFunc(r.Log(), func(line string) bool {
		return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) })
	})
}

// signal sends a signal; those that end a process are expected to.
func (r *replica) signal(s syscall.Signal) {
	if s == syscall.SIGTERM || s == syscall.SIGKILL {
		r.expected()
	}
	r.Signal(s)
}

// expected says that it is right if the replica ends.
func (r *replica) expected() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.told = true
}

// crashed reports whether the replica has ended by itself.
func (r *replica) crashed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.told && !r.Alive()
}

// calls counts calls by how they ended: ok, failed, or refused by whom.
type calls map[string]int

func (c calls) minus(d calls) calls {
	left := calls{}
	for how, n := range c {
		if n > d[how] {
			left[how] = n - d[how]
		}
	}
	return left
}

func (c calls) all() (n int) {
	for _, m := range c {
		n += m
	}
	return n
}

// lost is how many did not succeed.
func (c calls) lost() int { return c.all() - c["ok"] }

func (c calls) String() string {
	text := fmt.Sprintf("%d of %d calls lost", c.lost(), c.all())
	var how []string
	for _, h := range []string{"failed", "refused by local", "refused by cluster"} {
		if c[h] > 0 {
			how = append(how, fmt.Sprintf("%d %s", c[h], h))
		}
	}
	if len(how) > 0 {
		text += " (" + strings.Join(how, ", ") + ")"
	}
	return text
}

// took counts calls by the milliseconds that they took.
type took map[int]int

// slowest returns the time that only a share of the calls has exceeded, or taken at least.
func (t took) slowest(share float64) time.Duration {
	left := 0
	for _, n := range t {
		left += n
	}
	left = int(share * float64(left))
	for _, ms := range slices.Backward(slices.Sorted(maps.Keys(t))) {
		if left -= t[ms]; left < 0 {
			return time.Duration(ms) * time.Millisecond
		}
	}
	return 0
}
