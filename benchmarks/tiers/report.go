//go:build linux

package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
)

type cell struct{ fault, client string }

// A report prints the results as Markdown tables, with a column for each client.
type report struct {
	faults  []fault
	clients []client
	results map[cell][]result // one for each repetition
}

func (r report) print(w io.Writer) {
	writing := slices.DeleteFunc(slices.Clone(r.faults), func(f fault) bool { return f.writeRatio == 0 })
	r.table(w, "failed requests", r.faults, formatCounts(func(r result) int { return r.failed }))
	r.table(w, "failed although written", writing, formatCounts(func(r result) int { return r.failedButWritten }))
	r.table(w, "duplicate writes", writing, formatCounts(func(r result) int { return r.duplicates }))
	r.table(w, "CPU ms: frontend / middle / leaf / database", r.faults, formatCPU)
}

// table prints a row for each fault that has results, or nothing if there is none.
func (r report) table(w io.Writer, title string, faults []fault, format func([]result) string) {
	var rows strings.Builder
	for _, f := range faults {
		first := r.results[cell{f.name, r.clients[0].name}]
		if len(first) == 0 {
			continue
		}
		fmt.Fprintf(&rows, "| %s | %d |", f.name, first[0].requests)
		for _, c := range r.clients {
			fmt.Fprintf(&rows, " %s |", format(r.results[cell{f.name, c.name}]))
		}
		fmt.Fprintln(&rows)
	}
	if rows.Len() == 0 {
		return
	}
	fmt.Fprintf(w, "| %s | requests |", title)
	for _, c := range r.clients {
		fmt.Fprintf(w, " %s |", c.name)
	}
	fmt.Fprintf(w, "\n|---|--:|%s\n%s\n", strings.Repeat("--:|", len(r.clients)), &rows)
}

// formatCounts returns a format that shows the median of a count, followed by each repetition.
func formatCounts(count func(result) int) func([]result) string {
	return func(results []result) string {
		var each []string
		for _, r := range results {
			each = append(each, strconv.Itoa(count(r)))
		}
		if len(each) == 1 {
			return each[0]
		}
		return fmt.Sprintf("**%g** (%s)", median(results, count), strings.Join(each, ", "))
	}
}

func formatCPU(results []result) string {
	var each []string
	for t := range tierCount {
		ms := median(results, func(r result) int { return int(r.cpu[t].Milliseconds()) })
		each = append(each, fmt.Sprintf("%.0f", ms))
	}
	return strings.Join(each, " / ")
}

func median(results []result, value func(result) int) float64 {
	var values []int
	for _, r := range results {
		values = append(values, value(r))
	}
	slices.Sort(values)
	return float64(values[(len(values)-1)/2]+values[len(values)/2]) / 2
}
