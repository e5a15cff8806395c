package main

import (
	"fmt"
	"math"
	"strings"
)

// measures are the tables of a summary, and the columns of a compact table.
var measures = []struct {
	title string
	cell  func(figures) string
}{
	{"failed calls, %", failureCell},
	{fmt.Sprintf("requests, first %.0f s", onset.Seconds()), func(f figures) string { return countCell(f.onsetRequests) }},
	{"requests/s afterwards", func(f figures) string { return fmt.Sprintf("%.1f", f.laterRate) }},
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
					fmt.Fprintf(&b, " %s |", m.cell(r.figures))
				}
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

func failureCell(f figures) string {
	if math.IsNaN(f.failed) {
		return "–"
	}
	return fmt.Sprintf("%.1f", f.failed)
}
