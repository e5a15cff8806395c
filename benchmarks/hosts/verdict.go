package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// verdict is what a scenario has found out.
type verdict struct {
	measured []string
	faults   []string // what a user would call wrong
	broken   error    // what ended the scenario early
}

// note adds a measurement to the summary.
func (v *verdict) note(format string, args ...any) {
	v.measured = append(v.measured, fmt.Sprintf(format, args...))
}

// wrong has the scenario fail, and lets it go on.
func (l *lab) wrong(format string, args ...any) {
	fault := fmt.Sprintf(format, args...)
	l.faults = append(l.faults, fault)
	l.say("WRONG: %s", fault)
}

// within waits until nobody objects any more, and returns how long that took. It is wrong if that
// takes longer than limit. An objection is what a replica sees instead; "" is none.
func (l *lab) within(limit time.Duration, what string, all []*replica, objection func(r *replica, s *sight) string) time.Duration {
	began := time.Now()
	for {
		var objections []string
		for _, r := range all {
			s := r.now()
			if why := objection(r, &s); why != "" {
				objections = append(objections, r.name+": "+why)
			}
		}
		took := time.Since(began)
		switch {
		case len(objections) == 0:
			l.say("%s, after %.1f s", what, took.Seconds())
			return took
		case took > limit:
			l.wrong("not so within %v: %s (%s)", limit, what, few(objections))
			return took
		}
		l.sleep(100 * time.Millisecond)
	}
}

// always checks what the replicas have seen from a time on.
func (l *lab) always(from time.Time, what string, all []*replica, objection func(r *replica, s *sight) string) {
	var objections []string
	for _, r := range all {
		for _, s := range r.since(from) {
			if why := objection(r, &s); why != "" {
				objections = append(objections, fmt.Sprintf("%s, %.1f s later: %s", r.name, s.at.Sub(from).Seconds(), why))
				break
			}
		}
	}
	if len(objections) > 0 {
		l.wrong("not always so: %s (%s)", what, few(objections))
	}
}

// few are some of many.
func few(all []string) string {
	if len(all) > 3 {
		all = append(slices.Clone(all[:3]), fmt.Sprintf("and %d more", len(all)-3))
	}
	return strings.Join(all, "; ")
}

// whole waits until all live replicas see each other and nobody else.
func (l *lab) whole(limit time.Duration) time.Duration {
	return l.see(limit, l.live())
}

// see waits until some replicas see just each other.
func (l *lab) see(limit time.Duration, all []*replica) time.Duration {
	return l.within(limit, fmt.Sprintf("all %d see each other", len(all)), all, func(_ *replica, s *sight) string {
		if s.Health.Members != len(all) {
			return fmt.Sprintf("sees %d", s.Health.Members)
		}
		return ""
	})
}

// coordinated objects to a replica that does not decide with the others.
func coordinated(_ *replica, s *sight) string {
	if s.Health.Mode.String() != "coordinated" {
		return s.Health.Mode.String() + ", " + s.Health.Reason
	}
	return ""
}

// nobodyMissing objects to a replica that takes others for crashed, or the network for split.
func nobodyMissing(_ *replica, s *sight) string {
	if s.Health.Missing > 0 || s.Health.SplitSuspected {
		return fmt.Sprintf("%d missing, split suspected: %t", s.Health.Missing, s.Health.SplitSuspected)
	}
	return ""
}

func noSplit(_ *replica, s *sight) string {
	if s.Health.SplitSuspected {
		return fmt.Sprintf("suspects a split, with %d missing", s.Health.Missing)
	}
	return ""
}

// nothingLost says how many calls were lost since a time, and that none should have been.
func (l *lab) nothingLost(since time.Time, during string) { l.lostBy(l.replicas, since, during) }

// lostBy does the same for the calls of some replicas.
func (l *lab) lostBy(some []*replica, since time.Time, during string) {
	sum, errs := called(some, since)
	l.note("%s: %s", during, sum)
	if sum.lost() > 0 {
		l.wrong("%s: %s; for example: %s", during, sum, few(errs))
	}
}

// called returns the calls of some replicas that have ended since a time, and different errors of them.
func called(some []*replica, since time.Time) (sum calls, errs []string) {
	sum = calls{}
	for _, r := range some {
		c, seen := r.calls(since)
		for how, n := range c {
			sum[how] += n
		}
		for _, err := range seen {
			if !slices.Contains(errs, err) {
				errs = append(errs, err)
			}
		}
	}
	return sum, errs
}

// nobodyCrashed checks that no replica has ended by itself.
func (l *lab) nobodyCrashed() {
	for _, r := range l.replicas {
		if r.crashed() {
			log := r.Log()
			l.wrong("%s ended by itself: %s", r.name, strings.Join(log[max(len(log)-3, 0):], " / "))
		}
	}
}
