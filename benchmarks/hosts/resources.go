package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// starve lets a replica run for a little of each tenth of a second, as the kernel does with a
// container that has used up its quota. It returns what ends that.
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

// starved has two of eight replicas lack processor time, plain members or two of the three stewards.
func starved(stewards bool) func(*lab) {
	return func(l *lab) {
		all := l.fleet(8, setup{})
		deciding := map[*replica]bool{}
		for _, r := range l.stewards()[:2] {
			deciding[r] = true
		}
		var slow, fast []*replica
		for _, r := range all {
			if len(slow) < 2 && deciding[r] == stewards {
				slow = append(slow, r)
			} else {
				fast = append(fast, r)
			}
		}
		for _, share := range []time.Duration{10 * time.Millisecond, 2 * time.Millisecond} {
			l.say("%s and %s get %v of each 100ms", slow[0].name, slow[1].name, share)
			since := time.Now()
			ends := []func(){l.starve(slow[0], share), l.starve(slow[1], share)}
			l.sleep(25 * time.Second)
			l.lostBy(fast, since, fmt.Sprintf("the others, beside two that get %v", share))
			l.backend.stall(6 * time.Second)
			l.sleep(16 * time.Second)
			since = time.Now()
			l.sleep(5 * time.Second)
			l.lostBy(fast, since, "10 s after a stall")
			for _, end := range ends {
				end()
			}
			l.sleep(5 * time.Second)
		}
		l.whole(20 * time.Second)
		l.within(20*time.Second, "all are coordinated", all, coordinated)
	}
}

func clock(l *lab) {
	l.serveNames()
	usual := l.many("usual", 6, setup{})
	wrong := l.many("ahead", 2, setup{version: ahead})
	l.whole(15 * time.Second)
	l.within(20*time.Second, "who is ahead knows it", wrong, func(_ *replica, s *sight) string {
		if d := -s.Health.ClockBehind; d < 4*time.Minute || d > 6*time.Minute {
			return fmt.Sprintf("ahead by %v", d)
		}
		return ""
	})
	l.within(20*time.Second, "all are coordinated", append(usual, wrong...), coordinated)
	l.incident(6 * time.Second)
}

// Most of what a replica may cost that calls nobody.
const (
	idleProcessor = 2.0  // percent of a core
	idleTraffic   = 4000 // bytes a second that it sends
)

func idle(l *lab) {
	all := l.fleet(8, setup{rate: -1})
	const lasts = time.Minute
	used, sent := make([]time.Duration, len(all)), make([]uint64, len(all))
	for i, r := range all {
		used[i], sent[i] = l.processor(r), r.now().Health.BytesOut
	}
	l.sleep(lasts)
	percent, traffic := 0.0, 0.0
	for i, r := range all {
		percent = max(percent, 100*(l.processor(r)-used[i]).Seconds()/lasts.Seconds())
		traffic = max(traffic, float64(r.now().Health.BytesOut-sent[i])/lasts.Seconds())
	}
	l.note("at most %.1f %% of a core and %.0f bytes a second", percent, traffic)
	if percent > idleProcessor || traffic > idleTraffic {
		l.wrong("a replica without calls takes %.1f %% of a core and sends %.0f bytes a second", percent, traffic)
	}
}

// processor is how much processor time a replica has used.
func (l *lab) processor(r *replica) time.Duration {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", r.Cmd.Process.Pid))
	l.must(err)
	_, rest, _ := strings.Cut(string(text), ") ") // the name may have spaces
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
