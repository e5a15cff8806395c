package report

import (
	"cmp"
	_ "embed" // the page
	"html/template"
	"io"
	"slices"
	"time"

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
	"plain": textutil.Printable,
	"clock": func(t time.Time) string { return t.Format(clockLayout) },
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
		return cmp.Or(cmp.Compare(b.notMade(), a.notMade()), cmp.Compare(b.Ended.Sub(b.Began), a.Ended.Sub(a.Began)))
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
