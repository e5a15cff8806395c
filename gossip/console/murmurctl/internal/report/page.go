package report

import (
	"cmp"
	_ "embed" // the page
	"html/template"
	"io"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

//go:embed page.html
var source string

// mostOpen is how many incidents are shown with their story at once. Readers unfold the others.
const mostOpen = 10

// mostPlotted keeps the page of ten thousand records small enough to be mailed.
const mostPlotted = 200

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"number": number, "count": count, "span": clock.Format, "share": share, "plain": textutil.Printable, "all": all,
}).Parse(source))

// Page writes the report as a page of HTML that needs nothing else.
func (r *Report) Page(to io.Writer) error {
	return page.Execute(to, view{r, r.index()})
}

// view is the report with what the page needs beside it.
type view struct {
	*Report
	shown map[*Incident]shown
}

// shown says how an incident appears on the page.
type shown struct {
	Number        int
	Open, Plotted bool
}

// index numbers the incidents, and chooses those of which the page tells most: those in which most calls
// were or would have been refused.
func (r *Report) index() map[*Incident]shown {
	order := slices.Clone(r.Incidents)
	slices.SortStableFunc(order, func(a, b *Incident) int {
		return cmp.Or(cmp.Compare(b.NotMade(), a.NotMade()), cmp.Compare(b.Ended.Sub(b.Began), a.Ended.Sub(a.Began)))
	})
	all := map[*Incident]shown{}
	for rank, x := range order {
		all[x] = shown{Open: rank < mostOpen, Plotted: rank < mostPlotted}
	}
	for i, x := range r.Incidents {
		s := all[x]
		s.Number = i + 1
		all[x] = s
	}
	return all
}

// Shown says how an incident appears.
func (v view) Shown(x *Incident) shown { return v.shown[x] }

// Bar is the part of an incident that lies within one day, as percentages of the day.
type Bar struct {
	*Incident
	Left, Width float64
}

// Calendar has a row for each day of the period, the last one first, with the incidents of that day. If
// the period is long, days without any are left out.
func (v view) Calendar() (rows []struct {
	Date time.Time
	Bars []Bar
}) {
	const every = 31 // days
	to := v.To
	for day := midnight(to); !day.Before(midnight(v.From)); day = day.AddDate(0, 0, -1) {
		next := day.AddDate(0, 0, 1)
		row := struct {
			Date time.Time
			Bars []Bar
		}{Date: day}
		for _, x := range v.Incidents {
			if x.Ended.Before(day) || !x.Began.Before(next) {
				continue
			}
			of := func(t time.Time) float64 { return 100 * min(max(float64(t.Sub(day))/float64(next.Sub(day)), 0), 1) }
			row.Bars = append(row.Bars, Bar{x, of(x.Began), of(x.Ended) - of(x.Began)})
		}
		if len(row.Bars) > 0 || v.To.Sub(v.From) < every*24*time.Hour {
			rows = append(rows, row)
		}
	}
	return rows
}

func midnight(t time.Time) time.Time {
	y, m, d := t.Date()
	return time.Date(y, m, d, 0, 0, 0, 0, t.Location())
}
