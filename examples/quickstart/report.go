package main

import (
	"fmt"
	"io"
)

// maxLagMS is the scheduling delay, in milliseconds, above which the results are unreliable.
const maxLagMS = 250

// report returns what -json prints. Scripts rely on the indexes of the four "runs", so the other
// runs have separate keys.
func report(results []result, s settings) map[string]any {
	return map[string]any{
		"scenario": "stall", "members": s.members, "seed": s.seed,
		"stall_s": s.stall.Seconds(), "open_s": s.open.Seconds(), "duration_s": s.duration.Seconds(),
		"capacity": s.capacity, "load": s.load, "attempt_timeout": s.withAttemptTimeout,
		"runs":            []result{results[withRetries], results[withBreaker], results[withShortBreaker], results[withCluster]},
		"tuned_gobreaker": results[withTunedBreaker],
		"without_cluster": results[withoutCluster],
	}
}

// table prints a row for each strategy.
func table(w io.Writer, results []result, s settings) {
	fmt.Fprintf(w, "Failed calls, and the requests and retries at the server while it was down (seed %d):\n\n", s.seed)
	const row = "%-19s %7v %9v %9v %9v %8v %9v %9v\n"
	fmt.Fprintf(w, "%20s ---- stall -----    -------- outage ---------    --- failover ---\n", "")
	fmt.Fprintf(w, row, "", "failed", "requests", "failed", "requests", "retries", "failed", "requests")
	late := 0.0
	for _, r := range results {
		fmt.Fprintf(w, row, r.title, r.Failed, r.AttemptsDown,
			r.Outage.Failed, r.Outage.AttemptsDown, r.Outage.RetriesDown, r.Failover.Failed, r.Failover.AttemptsDown)
		late = max(late, r.LateMS)
	}
	r := results[withRetries]
	fmt.Fprintf(w, "%-19s %7d %19d %28d\n", "calls made", r.Calls, r.Outage.Calls, r.Failover.Calls)
	if late > maxLagMS {
		fmt.Fprintf(w, "\nThis machine was too busy and made calls up to %.0f ms late, so the figures are unreliable.\n", late)
	}
}
