package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// showProgress prints an introduction, and then a line about the latest incident in each second.
func (d *demo) showProgress(ctx context.Context, w io.Writer) {
	except := ", except with Murmuration's defaults"
	if d.withAttemptTimeout {
		except = ""
	}
	fmt.Fprintf(w, `%d replicas make %.0f calls a second to servers that can handle %.0f. A call times out
after %g s, and an attempt after %g s%s.
Each strategy makes the same calls to its own servers:

`, d.members, d.load*d.capacity, d.capacity, callTimeout.Seconds(), attemptTimeout.Seconds(), except)
	upper, lower := fmt.Sprintf("%10s", ""), fmt.Sprintf("%10s", "")
	for _, r := range d.runs {
		fmt.Fprintf(w, "  %-20s %s\n", r.title, r.about)
		first, rest, _ := strings.Cut(r.title, " ")
		upper += fmt.Sprintf("%12s", first)
		lower += fmt.Sprintf("%12s", rest)
	}
	fmt.Fprintln(w, "\nEach cell is one second: requests at the faulty server / calls that succeeded.")

	all, shown := incidents(d.settings), -1
	for now := time.Second; now <= d.traffic(); now += time.Second {
		if testbed.Sleep(ctx, time.Until(d.start.Add(now))) != nil {
			return
		}
		if next := shown + 1; next < len(all) && all[next].traffic.from < now {
			shown = next
			in := all[shown]
			fmt.Fprintf(w, "\n%s for %g s.\n%s  shared retry\n%s  budget\n", in.about, (in.fault.to - in.fault.from).Seconds(), upper, lower)
		}
		fmt.Fprintln(w, d.progressLine(shown, period{now - time.Second, now}))
	}
	fmt.Fprint(w, "\nWaiting for the last calls.\n\n")
}

func (d *demo) progressLine(incident int, second period) string {
	clustered := d.runs[withCluster]
	v, state := clustered.services[incident], ""
	if v.fault.contains((second.from + second.to) / 2) {
		state = "DOWN"
	}
	var line strings.Builder
	fmt.Fprintf(&line, "%3.0f s %-4s", second.to.Seconds(), state)
	for _, r := range d.runs {
		requests, successes := r.services[incident].activity(second)
		fmt.Fprintf(&line, "%7d /%3d", requests, successes)
	}
	return line.String() + clustered.sharedBudget(v.service)
}

// sharedBudget describes the fleet's retry budget for a service, if a member knows it.
func (r *run) sharedBudget(service string) string {
	for _, p := range r.living() {
		for _, b := range diagnostics.Of(p.cluster).Budgets() {
			if b.Service == service && b.Fleet.Members > 0 {
				return fmt.Sprintf("  %2.0f tokens", b.Fleet.Tokens)
			}
		}
	}
	return ""
}

// activity counts the requests that reached the primary in a period, and the calls that succeeded.
func (v *service) activity(p period) (requests, successes int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, c := range v.calls {
		if c.ok && p.contains(c.done) {
			successes++
		}
	}
	return testbed.Count(v.arrived, p.from, p.to), successes
}
