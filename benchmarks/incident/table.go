package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
)

// columns returns the header of a report's table.
func (r *Report) columns() []string {
	if r.Pods > 0 {
		return []string{"strategy", "succeeded, %", "p50", "p99 ms", "attempts at the bad pod", "attempts over calls"}
	}
	l := []string{"strategy", "goodput", "amplification", "attempts while down", "recovery", "peak after", "p50", "p99", "p99.9 ms", "refused at once", "harm, %"}
	if r.Zoned {
		l = append(l, "in the fault", "B's own", "B's peak")
	}
	return l
}

// row returns the table row of a strategy.
func (r *Report) row(x *Result) []string {
	ms := func(f float64) string {
		if x.Latency == nil {
			return "-"
		}
		return fmt.Sprintf("%.0f", f)
	}
	if r.Pods > 0 {
		return []string{x.Strategy, fmt.Sprintf("%.2f", x.succeeded()), ms(x.P50), fmt.Sprintf("%.0f", x.P99All), fmt.Sprint(x.AttemptsBad), fmt.Sprintf("%.2f", x.Amplification)}
	}
	l := []string{
		x.Strategy, fmt.Sprintf("%.3f", x.Goodput), fmt.Sprintf("%.2f", x.Amplification), fmt.Sprint(x.AttemptsDown),
		seconds(x.Recovery), fmt.Sprintf("%.2f", x.Peak),
		ms(x.P50), ms(x.P99), ms(x.P999), fmt.Sprint(x.Refused), fmt.Sprintf("%.1f / %.1f", 100*x.Needless, 100*x.Unretried),
	}
	if r.Zoned {
		l = append(l, fmt.Sprintf("%.3f", x.FaultGoodput), fmt.Sprintf("%.3f", x.Own), fmt.Sprintf("%.2f", x.PeakB))
	}
	return l
}

// succeeded returns the percentage of successful calls, with more precision than Goodput.
func (x *Result) succeeded() float64 { return 100 * (1 - float64(x.Failed)/float64(max(x.Calls, 1))) }

// Heading names the scenario.
func (r *Report) Heading() string {
	s := r.Scenario + ": " + r.Title
	if r.Scale != 0 && r.Scale != 1 {
		s += fmt.Sprintf(" (all times x %g)", r.Scale)
	}
	return s
}

// Measured describes the parameters and the scheduling lag of the run.
func (r *Report) Measured() string {
	demand := 0.0
	for _, x := range r.Offered {
		demand += x / float64(len(r.Offered))
	}
	capacity := 0.0
	for _, x := range r.Capacity {
		capacity += x
	}
	return fmt.Sprintf(
		"%d members, %.0f calls per second on average, capacity %.0f/s, over %s, seed %d; fault from %.1f to %.1f s, calls until %.1f s. Calls were made up to %.0f ms late (p99 %.1f), ticks %.0f ms.%s",
		r.Members, demand, capacity, r.Protocol, r.Seed, r.Onset, r.End, r.Traffic, r.LateMax, r.LateP99, r.TickMax, r.configured())
}

// configured returns a sentence that names Murmuration's configuration, after a space.
func (r *Report) configured() string {
	if r.Configuration == "" {
		return ""
	}
	return " Murmuration has " + r.Configuration + "."
}

func (r *Report) table(w io.Writer) error {
	fmt.Fprintf(w, "\n%s\n%s\n%s\n", r.Heading(), r.Verdict, r.Measured())
	if r.Invalid != "" {
		fmt.Fprintf(w, "INVALID: %s.\n", r.Invalid)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, strings.Join(r.columns(), "\t")+"\t")
	for i := range r.Results {
		fmt.Fprintln(t, strings.Join(r.row(&r.Results[i]), "\t")+"\t")
	}
	return t.Flush()
}

// list prints the scenarios and strategies.
func list(w io.Writer) {
	fmt.Fprintln(w, "scenarios")
	for _, s := range slices.Concat(world.All, world.Pods) {
		fmt.Fprintf(w, "  %-8s %s; then %v\n", s.ID, s.Title, s.After)
	}
	fmt.Fprintf(w, "strategies: %d attempts at most, each %v, except with Murmuration's defaults; a user waits %v\n", strategy.MaxAttempts, strategy.AttemptTimeout, strategy.Deadline)
	for _, x := range strategy.All {
		fmt.Fprintf(w, "  %-18s %s. With zones: %s.\n", x.Name, x.Config, x.Zones)
	}
	fmt.Fprintf(w, "strategies with pods: %d attempts at most\n", strategy.PodAttempts)
	for _, x := range strategy.Pods {
		fmt.Fprintf(w, "  %-22s %s.\n", x.Name, x.Config)
	}
}
