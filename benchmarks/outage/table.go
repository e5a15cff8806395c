package main

import (
	"fmt"
	"strconv"
	"strings"
)

// A row holds the results of one client, in the order of the faults.
type row struct {
	client  string
	results []result
}

// tables renders the results as Markdown. The last table covers only the last fault.
func tables(faults []fault, rows []row) string {
	var b strings.Builder
	line := func(first string, cells ...string) {
		fmt.Fprintf(&b, "| %s | %s |\n", first, strings.Join(cells, " | "))
	}
	header := func(first string, cells ...string) {
		line(first, cells...)
		b.WriteString("|---|" + strings.Repeat("--:|", len(cells)) + "\n")
	}
	byFault := func(title string, cell func(result) string) {
		header(title, format(faults, func(f fault) string { return f.name })...)
		for _, r := range rows {
			line(r.client, format(r.results, cell)...)
		}
	}

	byFault("failed calls", func(r result) string { return strconv.Itoa(r.failed) })
	calls := func(r result) string { return fmt.Sprintf("*%d*", r.calls) }
	line("*calls that arrive during the fault*", format(rows[0].results, calls)...)
	b.WriteString("\n")
	byFault("requests per call", func(r result) string { return mean(float64(r.requests), r.calls) })
	b.WriteString("\n")
	byFault("p99 latency, s", func(r result) string {
		if r.calls == 0 {
			return noData
		}
		return fmt.Sprintf("%.2f", r.p99.Seconds())
	})
	b.WriteString("\n")

	last := len(faults) - 1
	header(faults[last].name, "mean time to failure, s", "calls that fail after the server is back")
	for _, r := range rows {
		long := r.results[last]
		line(r.client, mean(long.timeToFailure.Seconds(), long.failedDuring), strconv.Itoa(long.failedAfter))
	}
	return b.String()
}

// noData fills a cell that no call contributes to.
const noData = "–"

func mean(sum float64, n int) string {
	if n == 0 {
		return noData
	}
	return fmt.Sprintf("%.2f", sum/float64(n))
}

func format[T any](values []T, cell func(T) string) []string {
	cells := make([]string, len(values))
	for i, v := range values {
		cells[i] = cell(v)
	}
	return cells
}
