package main

import (
	"fmt"
	"io"
	"text/tabwriter"
)

// table prints the report as text.
func (r *report) table(w io.Writer) {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "\ta's users\tb's users\tspillover\trefused\tload on a, 1 s\t5 s\tload on b, 1 s\t5 s\t")
	for _, p := range r.Phases {
		fmt.Fprintf(t, "%s, %.0f s\t%.3f\t%.3f\t%d\t%d\t%.2f\t%.2f\t%.2f\t%.2f\t\n", p.Name, p.ToS-p.FromS,
			p.A.Goodput, p.B.Goodput, p.A.Diverted, p.A.Refused+p.B.Refused, p.LoadA1, p.LoadA5, p.LoadB1, p.LoadB5)
	}
	_ = t.Flush()
	done := "never"
	if r.Shift.DoneS != nil {
		done = fmt.Sprintf("%.1f s", *r.Shift.DoneS)
	}
	fmt.Fprintf(w, "\nb has spare capacity for %.0f of a's calls per second. In the second half\n"+
		"of the outage, it served %.0f per second. Time from the start of the outage to 90 %% of that rate: %s.\n", r.Shift.SpareCapacity, r.Shift.Reached, done)
	if n := r.Refusals; n.Count > 0 {
		fmt.Fprintf(w, "%d calls were refused before any attempt was sent, half of them within %.3f ms and 99 %% within %.2f ms.\n"+
			"The errors of %d of them give the reason. The last one:\n  %s\n", n.Count, n.MedianMS, n.P99MS, n.Typed, n.Example)
	}
	if g := r.Reasons; g.Diverted+g.Refused > 0 {
		fmt.Fprintf(w, "The errors and spans of refused and diverted calls should give the source of the decision, the evidence and its age:\n"+
			"%d errors and %d of %d spans do not.\n", g.UnexplainedRefused+g.UnexplainedDiverted,
			g.UnexplainedSpans+g.UnexplainedDivertedSpans, g.RefusedSpans+g.DivertedSpans)
	}
	fmt.Fprintf(w, "\na's users, b's users: the share of their calls that succeeded; load: the highest rate of requests in any second\n"+
		"and in any 5 s, divided by the zone's full capacity. Seed %d; calls were made at most %.0f ms late.\n\n%s\n", r.Seed, r.LateMS, r.summary())
}

// summary returns the main result: what the outage of zone a did to the healthy zone b.
func (r *report) summary() string {
	peak, failed := 0.0, 0
	for _, p := range r.Phases[1:] {
		peak = max(peak, p.LoadB1)
		failed += p.B.Calls - int(p.B.Goodput*float64(p.B.Calls)+0.5)
	}
	other := "with"
	if r.Alone {
		other = "without"
	}
	return fmt.Sprintf("During the outage, %.0f %% of the calls of a's users succeeded. From its start on, %d calls of\n"+
		"b's users failed, and b received at most %.2f times its capacity in any second.\n"+
		"Run the same command %s -alone to compare.", 100*r.Phases[1].A.Goodput, failed, peak, other)
}
