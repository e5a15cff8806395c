package main

import (
	"syscall"
	"time"
)

// shadow checks that replicas in shadow mode record an incident and follow only local rules, also
// through a rolling restart and a crash.
func shadow(l *lab) {
	began := time.Now()
	all := l.fleet(6, setup{shadow: true})
	l.backend.Stall(6 * time.Second)
	recorded := func(r *replica, _ *status) string {
		if !r.logged("record of an incident", "service=backend", "shadow=true", "would.refuse.failed=") {
			return "it has logged no record"
		}
		return ""
	}
	l.sleep(6 * time.Second)
	l.within(45*time.Second, "each has a record of the incident", all, recorded)

	rolled := time.Now()
	anew := l.roll(all, named("new", setup{shadow: true}))
	l.end(syscall.SIGKILL, anew[:2]...)
	l.expectReplaced(l.startMany("instead", 2, setup{shadow: true}))
	l.expectNoLoss(rolled, "after the incident")
	l.always(began, "local rules decide", l.replicas, func(_ *replica, s *status) string {
		for _, e := range s.Endpoints {
			if e.DecidedBy != "local" || e.Shadow == nil {
				return "decided by " + e.DecidedBy
			}
		}
		return ""
	})
}
