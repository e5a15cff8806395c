package main

import (
	"fmt"
	"strconv"
	"strings"
)

// measures are the tables of a summary.
var measures = []struct {
	title string
	cell  func(result) string
}{
	{"failed calls, %", failureCell},
	{fmt.Sprintf("requests, first %.0f s", onset.Seconds()), func(r result) string { return strconv.Itoa(r.onsetRequests) }},
	{"requests/s afterwards", func(r result) string { return fmt.Sprintf("%.1f", r.laterRate()) }},
	{"recovery, s", recoveryCell},
}

// summary renders a Markdown table for each measure, with a row for each client and a column for
// each section and fleet size.
func summary(sections []section) string {
	var columns []string
	for _, s := range sections {
		for _, r := range s.series[0] { // All series have the same fleet sizes.
			columns = append(columns, fmt.Sprintf("%s, %d replicas", s.label, r.replicas))
		}
	}
	var b strings.Builder
	for i, m := range measures {
		if i > 0 {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "| %s | %s |\n|---|%s\n", m.title, strings.Join(columns, " | "), strings.Repeat("--:|", len(columns)))
		for c, series := range sections[0].series { // All sections have the same clients.
			fmt.Fprintf(&b, "| %s |", series[0].client)
			for _, s := range sections {
				for _, r := range s.series[c] {
					fmt.Fprintf(&b, " %s |", m.cell(r.result))
				}
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

func failureCell(r result) string {
	if r.calls == 0 {
		return "–"
	}
	return fmt.Sprintf("%.1f", 100*float64(r.calls-r.succeeded)/float64(r.calls))
}
