package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// A tableMeasure is one table of the matrix.
type tableMeasure struct {
	title string
	fits  func(*Report) bool
	cell  func(*Result) string
}

func oneServer(r *Report) bool { return !r.Zoned && !hasPods(r) }
func hasZones(r *Report) bool  { return r.Zoned }
func hasPods(r *Report) bool   { return r.Pods > 0 }
func hasNoPods(r *Report) bool { return !hasPods(r) }

var tableMeasures = []tableMeasure{
	{"calls that succeed, %", hasNoPods, func(x *Result) string { return fmt.Sprintf("%.0f", 100*x.Goodput) }},
	{"seconds until recovery", hasNoPods, recovered},
	{"attempts per call", oneServer, func(x *Result) string { return fmt.Sprintf("%.2f", x.Amplification) }},
	{"calls lost although the server would have responded, %", oneServer, func(x *Result) string { return fmt.Sprintf("%.0f", 100*(x.Needless+x.Unretried)) }},
	{"zone B's own calls that succeed, %", hasZones, func(x *Result) string { return fmt.Sprintf("%.0f", 100*x.Own) }},
	{"peak load at zone B, % of its capacity", hasZones, func(x *Result) string { return fmt.Sprintf("%.0f", 100*x.PeakB) }},
	{"calls that succeed, %", hasPods, func(x *Result) string { return fmt.Sprintf("%.2f", x.succeeded()) }},
	{"p99 latency, ms", hasPods, func(x *Result) string { return fmt.Sprintf("%.0f", x.P99All) }},
	{"attempts at the bad pod after the first 2 s", hasPods, func(x *Result) string { return fmt.Sprint(x.AttemptsBad) }},
}

// matrix prints a Markdown table for each measure, with a row per run and a column per strategy.
func matrix(w io.Writer, reports []Report) error {
	var out strings.Builder
	severalSeeds := slices.ContainsFunc(reports, func(r Report) bool { return r.Seed != reports[0].Seed })
	for _, m := range tableMeasures {
		var columns []Result
		for i := range reports {
			r := &reports[i]
			if !m.fits(r) {
				continue
			}
			if !slices.EqualFunc(columns, r.Results, func(a, b Result) bool { return a.Strategy == b.Strategy }) {
				columns = r.Results
				head(&out, m.title, columns)
			}
			fmt.Fprintf(&out, "| %s", rowName(r, severalSeeds))
			for i := range r.Results {
				fmt.Fprintf(&out, " | %s", m.cell(&r.Results[i]))
			}
			out.WriteString(" |\n")
		}
	}
	late, configured := 0.0, ""
	for _, r := range reports {
		late = max(late, r.LateP99)
		configured = r.configured() // It is the same in all runs.
	}
	fmt.Fprintf(&out, "\nIn each run 99 %% of the calls were made at most %.0f ms late.%s\n\n", late, configured)
	_, err := io.WriteString(w, out.String())
	return err
}

func rowName(r *Report, withSeed bool) string {
	name := r.Title
	if withSeed {
		name += fmt.Sprint(", seed ", r.Seed)
	}
	if r.Invalid != "" {
		name += " (INVALID)"
	}
	return name
}

func head(out *strings.Builder, title string, results []Result) {
	if out.Len() > 0 {
		out.WriteString("\n")
	}
	fmt.Fprintf(out, "| %s", title)
	for _, x := range results {
		fmt.Fprintf(out, " | %s", x.Strategy)
	}
	fmt.Fprintf(out, " |\n|---|%s\n", strings.Repeat("---|", len(results)))
}

// recovered formats the recovery time without its unit.
func recovered(x *Result) string { return strings.TrimSuffix(seconds(x.Recovery), " s") }
