package rootcause

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// tables returns a table of the views and one of the members, each with a row for each kind of world.
func (all scores) tables() string {
	var b strings.Builder
	b.WriteString("worlds in which a view names a culprit / accuses something healthy\n")
	to := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	writeRow(to, "kind\tworlds\tfailed", views, func(v view) any { return v })
	for _, k := range kinds {
		all.of(k).writeViews(to, string(k))
	}
	filter(all, func(x *score) bool { return !x.clustered }).writeViews(to, "separate")
	all.clusters().writeViews(to, "cluster")
	writeRow(to, "median delay\t\t", views, all.medianDelay)
	to.Flush()

	b.WriteString("\nmembers that pass each check of Health / members to which it applies\n")
	writeRow(to, "kind", checks, func(c check) any { return c })
	for _, k := range kinds {
		all.of(k).writeMembers(to, string(k))
	}
	all.writeMembers(to, "all")
	to.Flush()
	return b.String()
}

func writeRow[T any](to io.Writer, label string, columns []T, cell func(T) any) {
	fmt.Fprint(to, label)
	for _, column := range columns {
		fmt.Fprintf(to, "\t%v", cell(column))
	}
	fmt.Fprintln(to)
}

func (all scores) writeViews(to io.Writer, label string) {
	if len(all) == 0 {
		return
	}
	var failed share
	for _, x := range all {
		failed.count += x.requests.failed
		failed.of += x.requests.all
	}
	writeRow(to, fmt.Sprintf("%s\t%d\t%.1f %%", label, len(all), failed.percent()), views, func(v view) any {
		return fmt.Sprintf("%d/%d", all.naming(v).count, all.accusing(v).count)
	})
}

func (all scores) writeMembers(to io.Writer, label string) {
	if len(all) > 0 {
		writeRow(to, label, checks, func(c check) any { return all.passing(c) })
	}
}

// medianDelay returns the cell that says how soon a view names a culprit.
func (all scores) medianDelay(v view) any {
	if v == inRecords || v == inMurmurctl {
		return "-" // Records are written afterwards.
	}
	var delays []time.Duration
	for _, x := range all {
		if x.marks[v].names {
			delays = append(delays, x.marks[v].first)
		}
	}
	if len(delays) == 0 {
		return "-"
	}
	slices.Sort(delays)
	return fmt.Sprintf("%.1f s", delays[len(delays)/2].Seconds())
}
