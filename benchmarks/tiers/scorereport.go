//go:build linux

package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const emptyCell = "–"

// printRootCauses prints two Markdown tables, with a row for each record.
func printRootCauses(w io.Writer, records []*record) {
	if len(records) == 0 {
		return
	}
	var sentences strings.Builder
	fmt.Fprintln(w, "| fault | culprit | failed requests | first named | name it midway | accuse something healthy | last root cause | one incident | frontends' first status | frontends' first log line |")
	fmt.Fprintln(w, "|---|---|--:|--:|--:|---|--:|--:|---|---|")
	for _, r := range records {
		sc := r.score()
		var requests result
		requests.count(r.outcomes, nil)
		accusations := "0"
		if sc.accusers > 0 {
			accusations = fmt.Sprintf("%d, for up to %v: %s", sc.accusers, time.Duration(sc.mostAccusing)*askInterval, r.formatSuspects(sc.accused))
		}
		fmt.Fprintf(w, "| %s | %s | %d of %d | %s | %d of %d | %s | %s | %s | %s | %s |\n",
			r.name, cmp.Or(r.culprit, emptyCell), requests.failed, requests.requests, r.formatTime(sc.first), sc.naming, sc.responding,
			accusations, r.formatTime(sc.last), r.formatIncidents(sc.durations), r.formatSuspects(sc.statuses), r.formatSuspects(sc.logs))
		if says := byCount(sc.sentences); len(says) > 0 {
			fmt.Fprintf(&sentences, "| %s | %s |\n", r.name, says[0])
		}
	}
	fmt.Fprintf(w, "\n| fault | what most members say midway |\n|---|---|\n%s", &sentences)
}

// formatTime returns the seconds since the start of the fault.
func (r *record) formatTime(t time.Time) string {
	if t.IsZero() {
		return emptyCell
	}
	return fmt.Sprintf("%.0f s", t.Sub(r.began).Seconds())
}

// formatIncidents says how many members have exactly one incident with the culprit, and its median duration.
func (r *record) formatIncidents(durations []time.Duration) string {
	if len(durations) == 0 {
		return emptyCell
	}
	slices.Sort(durations)
	return fmt.Sprintf("%d of %d, %.0f s", len(durations), len(r.members), durations[len(durations)/2].Seconds())
}

// formatSuspects lists suspects with their counts. Healthy ones are bold.
func (r *record) formatSuspects(counts map[string]int) string {
	var each []string
	for _, name := range byCount(counts) {
		text := fmt.Sprintf("%s ×%d", name, counts[name])
		if r.grade(name) == healthy {
			text = "**" + text + "**"
		}
		each = append(each, text)
	}
	return cmp.Or(strings.Join(each, ", "), emptyCell)
}

// byCount returns the keys, beginning with the most frequent one.
func byCount(counts map[string]int) []string {
	return slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b))
	})
}

// logViews writes each root cause, and each status with a culprit, to a file in dir, unless dir is empty.
func logViews(dir string, r *record) error {
	if dir == "" {
		return nil
	}
	var lines []string
	for _, m := range r.members {
		for _, s := range m.samples {
			prefix := fmt.Sprintf("%s\t%.1f\t%s", s.at.Format("15:04:05.000"), s.at.Sub(r.began).Seconds(), m.name)
			for _, c := range s.RootCauses {
				lines = append(lines, fmt.Sprintf("%s\troot cause\t%s\t%s\n", prefix, r.suspectOfCause(&c), c.Says))
			}
			for _, st := range s.Statuses {
				if st.Culprit.Kind != "" {
					lines = append(lines, fmt.Sprintf("%s\tstatus\t%s\t%s\n", prefix, r.suspectOfStatus(m, &st), st.Summary))
				}
			}
		}
	}
	slices.Sort(lines)
	text := bytes.NewBufferString("time\tseconds\tmember\tview\tsuspect\ttext\n")
	text.WriteString(strings.Join(lines, ""))
	return os.WriteFile(filepath.Join(dir, "views.tsv"), text.Bytes(), 0o644)
}
