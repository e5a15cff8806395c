package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// A section holds the results of one protocol and fault.
type section struct {
	title  string
	label  string    // short form of the title, for summaries and compact tables
	series [][]point // one for each client, in ascending order of fleet size
}

// A point is a trial with the medians of its runs.
type point struct {
	setup // without a seed
	figures
}

// newPoint combines the rows that are runs of a trial.
func newPoint(t setup, rows []row) point {
	var runs []result
	for _, r := range rows {
		if r.name() == t.name() {
			runs = append(runs, r.result)
		}
	}
	return point{t, medians(runs...)}
}

// sections groups rows in the order of the flags.
func sections(o options, rows []row) []section {
	var all []section
	for _, p := range o.protocols {
		for _, f := range o.faults {
			s := section{title: p.title + ", " + f.title, label: f.name, series: make([][]point, len(o.clients))}
			if len(o.protocols) > 1 {
				s.label = p.title + " " + f.name
			}
			for i, c := range o.clients {
				for _, n := range o.sizes {
					t := setup{protocol: p, fault: f, client: c, replicas: n, rate: o.rate}
					s.series[i] = append(s.series[i], newPoint(t, rows))
				}
			}
			all = append(all, s)
		}
	}
	return all
}

// tables renders each section as a Markdown table.
func tables(sections []section) string {
	var b strings.Builder
	for i, s := range sections {
		if i > 0 {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "| %s | replicas | requests, first %.0f s | requests/s afterwards ", s.title, onset.Seconds())
		b.WriteString("| retries | recovery, s | calls that succeed |\n|---|--:|--:|--:|--:|--:|--:|\n")
		for _, series := range s.series {
			for _, r := range series {
				fmt.Fprintf(&b, "| %s | %d | %s | %.1f | %s | %s | %s |\n", r.client, r.replicas,
					countCell(r.onsetRequests), r.laterRate, countCell(r.retries), recoveryCell(r.figures), successCell(r.figures))
			}
		}
	}
	return b.String()
}

// countCell formats the median of counts, which ends in .5 if it lies between two integers.
func countCell(count float64) string { return strconv.FormatFloat(count, 'f', -1, 64) }

func recoveryCell(f figures) string {
	switch {
	case math.IsInf(f.recovery, 1):
		return "not yet"
	case f.recovery == 0:
		return "0"
	default:
		return fmt.Sprintf("%.1f", f.recovery)
	}
}

func successCell(f figures) string {
	if math.IsNaN(f.succeeded) {
		return "–"
	}
	return fmt.Sprintf("%.1f %%", f.succeeded)
}
