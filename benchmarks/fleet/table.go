package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A section holds the results of one protocol and fault.
type section struct {
	title  string
	label  string  // short form of the title, for the columns of a summary
	series [][]row // one for each client, in ascending order of fleet size
}

// sections groups rows in the order of the flags.
func sections(o options, rows []row) []section {
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b row) int { return cmp.Compare(a.replicas, b.replicas) })
	var all []section
	for _, p := range o.protocols {
		for _, f := range o.faults {
			s := section{title: p.title + ", " + f.title, label: f.name, series: make([][]row, len(o.clients))}
			if len(o.protocols) > 1 {
				s.label = p.title + " " + f.name
			}
			for i, c := range o.clients {
				for _, r := range rows {
					if r.protocol.name == p.name && r.fault.name == f.name && r.client.name == c.name {
						s.series[i] = append(s.series[i], r)
					}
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
				fmt.Fprintf(&b, "| %s | %d | %d | %.1f | %d | %s | %s |\n", r.client, r.replicas,
					r.onsetRequests, r.laterRate(), r.retries, recoveryCell(r.result), successCell(r.result))
			}
		}
	}
	return b.String()
}

func recoveryCell(r result) string {
	switch {
	case r.unrecovered:
		return "not yet"
	case r.recovery == 0:
		return "0"
	default:
		return fmt.Sprintf("%.1f", r.recovery.Seconds())
	}
}

func successCell(r result) string {
	if r.calls == 0 {
		return "–"
	}
	return fmt.Sprintf("%.1f %%", 100*float64(r.succeeded)/float64(r.calls))
}
