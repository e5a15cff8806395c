package main

import (
	"fmt"
	"io"
	"strings"
)

// matrix prints the runs as Markdown tables, with a row per run and a column per strategy.
// Scenarios with one server, two zones, pods and tiers have separate tables, with different
// figures.
func matrix(w io.Writer, reports []Report) error {
	var out strings.Builder
	for _, t := range []struct {
		fits   func(*Report) bool
		legend string
		cell   func(*Result) string
	}{
		{func(r *Report) bool { return !r.Zoned && r.Pods == 0 && r.Tiers == 0 }, "Goodput from the onset to the end of the run / seconds until recovered / attempts per call / harm (calls in a hundred that were refused, or\n" +
			"failed and were not retried, though the server would have responded in time):",
			func(x *Result) string {
				return fmt.Sprintf("%.2f / %s / %.2f / %.0f", x.Goodput, recovered(x), x.Amplification, 100*(x.Needless+x.Unretried))
			}},
		{func(r *Report) bool { return r.Zoned }, "With two zones: goodput from the onset to the end of the run / seconds until recovered / share of zone B's own users' calls\n" +
			"that succeeded / most attempts of a second at zone B over its capacity:",
			func(x *Result) string {
				return fmt.Sprintf("%.2f / %s / %.2f / %.2f", x.Goodput, recovered(x), x.Own, x.PeakB)
			}},
		{func(r *Report) bool { return r.Pods > 0 }, "Share of the calls that succeed, in % / 99th percentile of how long calls take, in ms / attempts at the bad pod from\n" +
			"2 s after the onset on:",
			func(x *Result) string {
				return fmt.Sprintf("%.2f / %.0f / %d", x.succeeded(), x.P99All, x.AttemptsBad)
			}},
		{func(r *Report) bool { return r.Tiers > 0 }, "Share of the calls that succeed before, during and after the fault / seconds until recovered / attempts at the last tier in\n" +
			"the fault, for each call that needs it / seconds for which each tier was restricted, the first one first:", chainCell},
	} {
		begun := false
		for i := range reports {
			r := &reports[i]
			if !t.fits(r) {
				continue
			}
			if !begun {
				head(&out, t.legend, r.Results)
				begun = true
			}
			fmt.Fprintf(&out, "| %s, %d", r.Scenario, r.Seed)
			if r.Tiers > 0 {
				fmt.Fprintf(&out, ", %s", r.timeouts())
			}
			if r.Invalid != "" {
				out.WriteString(" (INVALID)")
			}
			for i := range r.Results {
				fmt.Fprintf(&out, " | %s", t.cell(&r.Results[i]))
			}
			out.WriteString(" |\n")
		}
	}
	late := 0.0
	for _, r := range reports {
		late = max(late, r.LateP99)
	}
	fmt.Fprintf(&out, "\nIn each run 99 %% of the calls were made at most %.0f ms late.\n\n", late)
	_, err := io.WriteString(w, out.String())
	return err
}

func head(out *strings.Builder, legend string, results []Result) {
	if out.Len() > 0 {
		out.WriteString("\n")
	}
	fmt.Fprintf(out, "%s\n\n| scenario, seed", legend)
	for _, x := range results {
		fmt.Fprintf(out, " | %s", x.Strategy)
	}
	fmt.Fprintf(out, " |\n|---|%s\n", strings.Repeat("---|", len(results)))
}

// recovered formats the recovery time without its unit.
func recovered(x *Result) string { return strings.TrimSuffix(seconds(x.Recovery), " s") }
