package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// report holds all measurements.
type report struct {
	Costs  []cost      `json:"costs"`
	Onsets []onset     `json:"onsets"`
	Joins  []joinTimes `json:"joins"`
	Splits []healTimes `json:"splits"`
	// Starved lists the fleet sizes for which the machine was too busy.
	Starved []int `json:"starved,omitempty"`
}

// errStarved marks figures that reflect other load on the machine.
var errStarved = errors.New("over a hundredth of the members' ticks came late: the machine was too busy for these figures")

func (r *report) validate() error {
	if len(r.Starved) > 0 {
		return fmt.Errorf("%v members: %w", r.Starved, errStarved)
	}
	return nil
}

// print writes the measurements as Markdown tables or as JSON.
func (r *report) print(w io.Writer, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(w).Encode(r)
	}
	var tables []string
	for _, t := range []*table{r.costs(), r.onsets(), r.joins(), r.splits()} {
		if t.rows > 0 {
			tables = append(tables, t.text.String())
		}
	}
	_, err := io.WriteString(w, strings.Join(tables, "\n"))
	return err
}

func (r *report) costs() *table {
	t := newTable("members", "load", "kB/s", "over memberlist's own", "packets/s", "CPU", "over the calls' own")
	base := map[string]cost{}
	for _, c := range r.Costs {
		if c.Load == idle {
			clear(base)
		}
		base[c.Load] = c
		over, calls := "", (*float64)(nil)
		if c.Load != idle && c.Load != alone {
			over = fmt.Sprintf("%.2f", (c.Bytes-base[idle].Bytes)/1000)
		}
		if c.Load == five || c.Load == oneStalled {
			calls = base[alone].CPU
		}
		t.row(members(c.Members, c.Virtual), c.Load, fmt.Sprintf("%.2f", c.Bytes/1000), over, fmt.Sprintf("%.1f", c.Packets), percent(c.CPU), percent(less(c.CPU, calls)))
	}
	return t
}

func (r *report) onsets() *table {
	t := newTable("members", "faults", "50 % act", "worst", "99 % act", "worst", "all act", "worst")
	for _, o := range r.Onsets {
		t.row(members(o.Members, o.Virtual), fmt.Sprint(len(o.All)), median(o.Half), worst(o.Half), median(o.Most), worst(o.Most), median(o.All), worst(o.All))
	}
	return t
}

func (r *report) joins() *table {
	t := newTable("members", "a fleet, after its last start", "one more is known to all", "one that leaves is removed by all",
		"one that crashed: its successor is known to all", "and it is removed by all")
	for _, j := range r.Joins {
		t.row(members(j.Members, j.Virtual), seconds(j.Fleet), median(j.Known), median(j.Left), median(j.Rejoin), median(j.Missed))
	}
	return t
}

func (r *report) splits() *table {
	t := newTable("members", fmt.Sprintf("after %.0f s apart", shortSplit.Seconds()), "after so long that all were forgotten", "which was")
	for _, p := range r.Splits {
		t.row(members(p.Members, p.Virtual), spread(p.Short), spread(p.Long), spread(p.Lasted))
	}
	return t
}

// table builds a Markdown table.
type table struct {
	text strings.Builder
	rows int
}

func newTable(header ...string) *table {
	t := &table{rows: -1}
	t.row(header...)
	t.text.WriteString(strings.Repeat("|---", len(header)) + "|\n")
	return t
}

func (t *table) row(cells ...string) {
	t.rows++
	t.text.WriteString("| " + strings.Join(cells, " | ") + " |\n")
}

func members(n int, virtual bool) string {
	if virtual {
		return fmt.Sprintf("%d, virtual time", n)
	}
	return fmt.Sprint(n)
}

func percent(p *float64) string {
	if p == nil {
		return ""
	}
	return fmt.Sprintf("%.2f %%", *p)
}

func less(a, b *float64) *float64 {
	if a == nil || b == nil {
		return nil
	}
	d := *a - *b
	return &d
}

// median formats the median, or the upper of the two middle values.
func median(l []float64) string {
	l = slices.Sorted(slices.Values(l))
	return seconds(l[len(l)/2])
}

func spread(l []float64) string { return fmt.Sprintf("%.0f to %.0f s", slices.Min(l), slices.Max(l)) }

func worst(l []float64) string { return seconds(slices.Max(l)) }

func seconds(s float64) string { return fmt.Sprintf("%.2f s", s) }
