package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// findings are the measurements and failures of a scenario.
type findings struct {
	measured []string
	failures []string // failed checks
	broken   error    // the error that aborted the scenario
}

// note adds a measurement to the summary.
func (v *findings) note(format string, args ...any) {
	v.measured = append(v.measured, fmt.Sprintf(format, args...))
}

// errorf marks the scenario as failed, and lets it continue.
func (l *lab) errorf(format string, args ...any) {
	fault := fmt.Sprintf(format, args...)
	l.failures = append(l.failures, fault)
	l.logf("FAILED: %s", fault)
}

// within waits until a condition holds for all replicas, and returns how long that took. The
// scenario fails if it takes longer than limit. The function objection returns "" if the condition
// holds, and otherwise describes the replica's state.
func (l *lab) within(limit time.Duration, what string, all []*replica, objection func(r *replica, s *status) string) time.Duration {
	began := time.Now()
	for {
		var objections []string
		for _, r := range all {
			s := r.latest()
			if why := objection(r, &s); why != "" {
				objections = append(objections, r.name+": "+why)
			}
		}
		took := time.Since(began)
		switch {
		case len(objections) == 0:
			l.logf("%s, after %.1f s", what, took.Seconds())
			return took
		case took > limit:
			l.errorf("not true within %v: %s (%s)", limit, what, abbreviate(objections))
			return took
		}
		l.sleep(100 * time.Millisecond)
	}
}

// always checks that a condition held in every status since from.
func (l *lab) always(from time.Time, what string, all []*replica, objection func(r *replica, s *status) string) {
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
		l.errorf("not always true: %s (%s)", what, abbreviate(objections))
	}
}

// abbreviate joins the first three items.
func abbreviate(all []string) string {
	if len(all) > 3 {
		all = append(slices.Clone(all[:3]), fmt.Sprintf("and %d more", len(all)-3))
	}
	return strings.Join(all, "; ")
}

// awaitConverged waits until the live replicas list exactly each other as members.
func (l *lab) awaitConverged(limit time.Duration) time.Duration {
	return l.awaitMembers(limit, l.live())
}

// awaitMembers waits until the given replicas list exactly each other as members.
func (l *lab) awaitMembers(limit time.Duration, all []*replica) time.Duration {
	return l.within(limit, fmt.Sprintf("all %d see each other", len(all)), all, func(_ *replica, s *status) string {
		if s.Health.Members != len(all) {
			return fmt.Sprintf("sees %d", s.Health.Members)
		}
		return ""
	})
}

// coordinated is the condition that a replica is in coordinated mode.
func coordinated(_ *replica, s *status) string {
	if s.Health.Mode.String() != "coordinated" {
		return s.Health.Mode.String() + ", " + s.Health.Reason
	}
	return ""
}

// noneMissing is the condition that a replica suspects neither a crash nor a partition.
func noneMissing(_ *replica, s *status) string {
	if s.Health.Missing > 0 || s.Health.SplitSuspected {
		return fmt.Sprintf("%d missing, split suspected: %t", s.Health.Missing, s.Health.SplitSuspected)
	}
	return ""
}

func noSplit(_ *replica, s *status) string {
	if s.Health.SplitSuspected {
		return fmt.Sprintf("suspects a split, with %d missing", s.Health.Missing)
	}
	return ""
}

// expectNoLoss reports the calls since the given time, and fails the scenario if any was lost.
func (l *lab) expectNoLoss(since time.Time, during string) {
	l.expectNoLossBy(l.replicas, since, during)
}

// expectNoLossBy is like expectNoLoss, for some of the replicas.
func (l *lab) expectNoLossBy(some []*replica, since time.Time, during string) {
	sum, errs := callsSince(some, since)
	l.note("%s: %s", during, sum)
	if sum.lost() > 0 {
		l.errorf("%s: %s; for example: %s", during, sum, abbreviate(errs))
	}
}

// callsSince returns the calls of some replicas since the given time, and their distinct errors.
func callsSince(some []*replica, since time.Time) (sum calls, errs []string) {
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

// expectNoCrash checks that no replica has exited unexpectedly.
func (l *lab) expectNoCrash() {
	for _, r := range l.replicas {
		if r.crashed() {
			log := r.Log()
			l.errorf("%s exited unexpectedly: %s", r.name, strings.Join(log[max(len(log)-3, 0):], " / "))
		}
	}
}
