package main

import (
	"fmt"
	"strconv"
	"strings"
)

// compact renders each section as a Markdown table with a row for each client and a column for each
// measure. A cell lists the figures of all fleet sizes.
func compact(sections []section) string {
	var b strings.Builder
	for i, s := range sections {
		if i > 0 {
			b.WriteString("\n")
		}
		sizes := joinSizes(s.series[0], func(p point) string { return strconv.Itoa(p.replicas) })
		fmt.Fprintf(&b, "| %s, %s replicas |", s.label, sizes)
		for _, m := range measures {
			fmt.Fprintf(&b, " %s |", m.title)
		}
		fmt.Fprintf(&b, "\n|---|%s\n", strings.Repeat("--:|", len(measures)))
		for _, series := range s.series {
			fmt.Fprintf(&b, "| %s |", series[0].client)
			for _, m := range measures {
				fmt.Fprintf(&b, " %s |", joinSizes(series, func(p point) string { return m.cell(p.figures) }))
			}
			b.WriteString("\n")
		}
	}
	return b.String()
}

// joinSizes returns a cell with one text for each fleet size of a series.
func joinSizes(series []point, text func(point) string) string {
	texts := make([]string, len(series))
	for i, p := range series {
		texts[i] = text(p)
	}
	return strings.Join(texts, " / ")
}
