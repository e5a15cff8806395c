package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// starve lets a replica run only for share in every 100 ms, like the CPU throttling of a container.
// It returns a function that ends the throttling.
func (l *lab) starve(r *replica, share time.Duration) (end func()) {
	const period = 100 * time.Millisecond
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		defer r.signal(syscall.SIGCONT)
		for {
			for _, x := range []struct {
				signal syscall.Signal
				lasts  time.Duration
			}{{syscall.SIGSTOP, period - share}, {syscall.SIGCONT, share}} {
				r.signal(x.signal)
				select {
				case <-time.After(x.lasts):
				case <-stop:
					return
				case <-r.Done:
					return
				}
			}
		}
	}()
	return func() {
		close(stop)
		<-stopped
	}
}

// starved throttles the CPU of two of eight replicas: either two of the three aggregators, or two
// other members.
func starved(aggregators bool) func(*lab) {
	return func(l *lab) {
		all := l.fleet(8, setup{})
		deciding := map[*replica]bool{}
		for _, r := range l.aggregators()[:2] {
			deciding[r] = true
		}
		var slow, fast []*replica
		for _, r := range all {
			if len(slow) < 2 && deciding[r] == aggregators {
				slow = append(slow, r)
			} else {
				fast = append(fast, r)
			}
		}
		for _, share := range []time.Duration{10 * time.Millisecond, 2 * time.Millisecond} {
			l.logf("%s and %s get %v of each 100ms", slow[0].name, slow[1].name, share)
			since := time.Now()
			ends := []func(){l.starve(slow[0], share), l.starve(slow[1], share)}
			l.sleep(25 * time.Second)
			l.expectNoLossBy(fast, since, fmt.Sprintf("the others, beside two that get %v", share))
			l.backend.Stall(6 * time.Second)
			l.sleep(16 * time.Second)
			since = time.Now()
			l.sleep(5 * time.Second)
			l.expectNoLossBy(fast, since, "10 s after a stall")
			for _, end := range ends {
				end()
			}
			l.sleep(5 * time.Second)
		}
		l.awaitConverged(20 * time.Second)
		l.within(20*time.Second, "all are coordinated", all, coordinated)
	}
}

func clock(l *lab) {
	l.serveNames()
	usual := l.startMany("usual", 6, setup{})
	wrong := l.startMany("ahead", 2, setup{version: ahead})
	l.awaitConverged(15 * time.Second)
	l.within(20*time.Second, "the replicas that are ahead detect it", wrong, func(_ *replica, s *status) string {
		if d := -s.Health.ClockBehind; d < 4*time.Minute || d > 6*time.Minute {
			return fmt.Sprintf("ahead by %v", d)
		}
		return ""
	})
	l.within(20*time.Second, "all are coordinated", append(usual, wrong...), coordinated)
	l.incident(6 * time.Second)
}

// The maximum cost of a replica that makes no calls.
const (
	maxIdleCPU     = 2.0  // percent of a core
	maxIdleTraffic = 4000 // bytes sent per second
)

func idle(l *lab) {
	all := l.fleet(8, setup{rate: -1})
	const lasts = time.Minute
	used, sent := make([]time.Duration, len(all)), make([]uint64, len(all))
	for i, r := range all {
		used[i], sent[i] = l.cpuTime(r), r.latest().Health.BytesOut
	}
	l.sleep(lasts)
	percent, traffic := 0.0, 0.0
	for i, r := range all {
		percent = max(percent, 100*(l.cpuTime(r)-used[i]).Seconds()/lasts.Seconds())
		traffic = max(traffic, float64(r.latest().Health.BytesOut-sent[i])/lasts.Seconds())
	}
	l.note("at most %.1f %% of a core and %.0f bytes per second", percent, traffic)
	if percent > maxIdleCPU || traffic > maxIdleTraffic {
		l.errorf("a replica without calls takes %.1f %% of a core and sends %.0f bytes per second", percent, traffic)
	}
}

// cpuTime returns the CPU time that a replica has used.
func (l *lab) cpuTime(r *replica) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", r.Cmd.Process.Pid))
	l.must(err)
	_, rest, _ := strings.Cut(string(text), ") ") // The name may contain spaces.
	fields := strings.Fields(rest)
	const user, system, tick = 11, 12, 10 * time.Millisecond
	total := 0
	for _, i := range []int{user, system} {
		n, err := strconv.Atoi(fields[i])
		l.must(err)
		total += n
	}
	return time.Duration(total) * tick
}
