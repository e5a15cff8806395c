package report

import (
	"cmp"
	_ "embed" // the page
	"html/template"
	"io"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

//go:embed page.html
var source string

// maxExpanded is the number of incidents that are initially expanded on the page.
const maxExpanded = 10

// maxPlotted is the number of incidents that get a plot. It keeps a page of ten thousand records
// small enough for email.
const maxPlotted = 200

var page = template.Must(template.New("page").Funcs(template.FuncMap{
	"number": number, "count": count, "span": inspect.FormatDuration, "share": share, "plain": textutil.Printable, "all": all,
}).Parse(source))

// Page writes the report as a self-contained HTML page.
func (r *Report) Page(to io.Writer) error {
	return page.Execute(to, view{r, r.index()})
}

// view is the data of the page's template.
type view struct {
	*Report
	shown map[*Group]shown
}

// shown says how an incident appears on the page.
type shown struct {
	Number        int
	Open, Plotted bool
}

// index numbers the incidents, and chooses which are expanded and plotted: those in which the most
// calls were rejected, or would have been.
func (r *Report) index() map[*Group]shown {
	ranked := slices.Clone(r.Groups)
	slices.SortStableFunc(ranked, func(a, b *Group) int {
		return cmp.Or(cmp.Compare(b.NotMade(), a.NotMade()), cmp.Compare(b.Ended.Sub(b.Began), a.Ended.Sub(a.Began)))
	})
	all := map[*Group]shown{}
	for rank, x := range ranked {
		all[x] = shown{Open: rank < maxExpanded, Plotted: rank < maxPlotted}
	}
	for i, x := range r.Groups {
		s := all[x]
		s.Number = i + 1
		all[x] = s
	}
	return all
}

// Shown says how an incident appears.
func (v view) Shown(x *Group) shown { return v.shown[x] }

// Bar is the part of an incident that lies within one day, as percentages of the day.
type Bar struct {
	*Group
	Left, Width float64
}

// Calendar has a row for each day that has incidents, the last one first.
func (v view) Calendar() (rows []struct {
	Date time.Time
	Bars []Bar
}) {
	to := v.To
	for day := midnight(to); !day.Before(midnight(v.From)); day = day.AddDate(0, 0, -1) {
		next := day.AddDate(0, 0, 1)
		row := struct {
			Date time.Time
			Bars []Bar
		}{Date: day}
		for _, x := range v.Groups {
			if x.Ended.Before(day) || !x.Began.Before(next) {
				continue
			}
			of := func(t time.Time) float64 { return 100 * min(max(float64(t.Sub(day))/float64(next.Sub(day)), 0), 1) }
			row.Bars = append(row.Bars, Bar{x, of(x.Began), of(x.Ended) - of(x.Began)})
		}
		if len(row.Bars) > 0 {
			rows = append(rows, row)
		}
	}
	return rows
}

func midnight(t time.Time) time.Time {
	y, m, d := t.Date()
	return time.Date(y, m, d, 0, 0, 0, 0, t.Location())
}
