package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	running   = regexp.MustCompile(`^(?:=== (?:RUN|CONT|NAME) +|--- BENCH: )(\S+)$`)
	framework = regexp.MustCompile(`^(=== .*|\s*--- (PASS|BENCH): .*|PASS|ok  \t.*|(goos|goarch|pkg|cpu): .*|Benchmark\S*)$`)
	logged    = regexp.MustCompile(`^( {4,}\w+\.go:\d+: | {8})`) // or a continuation line
	benchmark = regexp.MustCompile(`^Benchmark([^/\s]+?)(?:/(parallel/)?(\S+?))?(?:-\d+)?\s+\d+\t(.*)$`)
)

// tidy reduces the output of go test -v to what the tests log, under the names of their subtests,
// and formats benchmark results as a table. It leaves the output of other commands unchanged.
func tidy(printed string) string {
	var out strings.Builder
	var table benchTable
	test, heading := "", ""
	for line := range strings.Lines(printed) {
		line = strings.TrimRight(line, "\n")
		if m := running.FindStringSubmatch(line); m != nil {
			test = m[1]
		}
		if m := benchmark.FindStringSubmatch(line); m != nil {
			table.add(m[1], m[3], m[2] != "", strings.Split(m[4], "\t"))
			continue
		}
		if framework.MatchString(line) {
			continue
		}
		if test != heading {
			if out.Len() > 0 {
				out.WriteString("\n")
			}
			if _, sub, ok := strings.Cut(test, "/"); ok {
				fmt.Fprintf(&out, "%s:\n", strings.ReplaceAll(sub, "_", " "))
			}
			heading = test
		}
		if test != "" {
			line = logged.ReplaceAllString(line, "")
		}
		fmt.Fprintln(&out, line)
	}
	if len(table.rows) > 0 && out.Len() > 0 {
		out.WriteString("\n")
	}
	return out.String() + table.String()
}

// benchTable has a row per benchmark and a column per unit. A benchmark shares its row with its
// "parallel/..." variant. A cell has the median if the benchmark has run several times.
type benchTable struct {
	units []string
	rows  [][2]string
	cells map[[2]string]map[string][]string
}

func (t *benchTable) add(name, subject string, parallel bool, values []string) {
	row := [2]string{name, subject}
	if t.cells == nil {
		t.cells = map[[2]string]map[string][]string{}
	}
	if t.cells[row] == nil {
		t.rows = append(t.rows, row)
		t.cells[row] = map[string][]string{}
	}
	for _, v := range values {
		value, unit, _ := strings.Cut(strings.TrimSpace(v), " ")
		if parallel && unit != "ns/op" { // equal to the serial figure
			continue
		} else if parallel {
			unit += ", parallel"
		}
		if !slices.Contains(t.units, unit) {
			t.units = append(t.units, unit)
		}
		t.cells[row][unit] = append(t.cells[row][unit], value)
	}
}

// median returns the middle one of some printed numbers, or "" if there is none.
func median(numbers []string) string {
	if len(numbers) == 0 {
		return ""
	}
	sorted := slices.SortedFunc(slices.Values(numbers), func(a, b string) int {
		x, _ := strconv.ParseFloat(a, 64)
		y, _ := strconv.ParseFloat(b, 64)
		return cmp.Compare(x, y)
	})
	return sorted[len(sorted)/2]
}

func (t *benchTable) String() string {
	if len(t.rows) == 0 {
		return ""
	}
	var out strings.Builder
	fmt.Fprintf(&out, "| benchmark | | %s |\n|---|---|%s\n", strings.Join(t.units, " | "), strings.Repeat("---|", len(t.units)))
	name := ""
	for _, row := range t.rows {
		cells := []string{row[0], row[1]}
		if row[0] == name {
			cells[0] = ""
		}
		name = row[0]
		for _, unit := range t.units {
			cells = append(cells, median(t.cells[row][unit]))
		}
		fmt.Fprintf(&out, "| %s |\n", strings.Join(cells, " | "))
	}
	return out.String()
}
