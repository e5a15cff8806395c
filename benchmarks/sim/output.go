package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim/scenario"
)

// output receives the results in order.
type output interface {
	result(scenario.Result) error
	end() error
}

// lines prints one JSON object per run.
type lines struct{ w io.Writer }

func (l *lines) result(r scenario.Result) error { return json.NewEncoder(l.w).Encode(r) }
func (l *lines) end() error                     { return nil }

// table prints a row for each combination, the mean of its seeds.
type table struct {
	w     io.Writer
	seeds int
	group []scenario.Result
	title string
}

func (t *table) result(r scenario.Result) error {
	t.group = append(t.group, r)
	if len(t.group) < t.seeds {
		return nil
	}
	m := scenario.Mean(t.group)
	t.group = t.group[:0]
	if title := heading(&m); title != t.title {
		t.title = title
		fmt.Fprintf(t.w, "\n%s\n%-18s %13s %6s %8s %8s %9s %10s %14s %7s\n", title,
			"policy", "amplification", "peak", "goodput", "needless", "unretried", "recovery_s", "attempts_down", "trips")
	}
	_, err := fmt.Fprintf(t.w, "%-18s %13.2f %6.2f %8.3f %8.3f %9.3f %10s %14d %7d\n",
		m.Policy, m.Amplification, m.Peak, m.Goodput, m.Needless, m.Unretried, seconds(m.Recovery), m.AttemptsDown, m.Trips)
	if x := m.Classes; x != nil && err == nil {
		_, err = fmt.Fprintf(t.w, "%-18s from 6 s after the onset to the end of the fault succeed %.3f of the critical-plus, %.3f of the critical and %.3f of the sheddable calls or pages\n",
			"", x.CriticalPlus, x.Critical, x.Sheddable)
	}
	if x := m.Spare; x != nil && err == nil {
		_, err = fmt.Fprintf(t.w, "%-18s in the fault %.3f succeed, %.3f of the spare zones' own; their load over capacity is at most %.2f in 5 s, %.2f in 1 s; shifted after %s s\n",
			"", x.InFault, x.Own, x.Mean, x.Peak, seconds(x.Shifted))
	}
	if x := m.Pods; x != nil && err == nil {
		_, err = fmt.Fprintf(t.w, "%-18s in the fault %.4f succeed, 99 %% of the calls within %.0f ms; %d attempts at the bad pods; half of the members eject them after %s s, and healthy ones %.2f %% of the time\n",
			"", x.Goodput, 1000*x.P99, x.Attempts, tenths(x.Known), 100*x.FalseEjections)
	}
	if x := m.Quiet; x != nil && err == nil {
		_, err = fmt.Fprintf(t.w, "%-18s calls take %.0f ms, 99 %% of them up to %.0f ms and 99.9 %% up to %.0f ms; %.3f %% fail; %d warnings\n",
			"", 1000*x.P50, 1000*x.P99, 1000*x.P999, 100*x.Errors, x.Warnings)
	}
	if x := m.Chain; x != nil && err == nil {
		_, err = fmt.Fprintf(t.w, "%-18s %.3f succeed before, %.3f in the fault, %.3f after it; %.2f attempts per call reach the last service; members are restricted for %.1f s, by service\n",
			"", x.Before, x.InFault, x.After, x.Attempts, x.Restricted)
	}
	return err
}

func (t *table) end() error {
	_, err := fmt.Fprintf(t.w, `
Means of %d seeds; peak and trips: the most, and all together.
amplification  attempts per call, from the onset to 10 s after the fault
peak           most attempts of a second over the capacity, from 4 s after the onset
goodput        share of the calls that succeeded, from the onset to 60 s after the fault
needless       share of them that were refused though the endpoint would have served them in time
unretried      share of them that failed and were not retried though a retry would have succeeded
recovery_s     from the end of the fault until 97 %% of calls succeed for 5 s
attempts_down  that reached the endpoint while it was down
trips          times that advice began to throttle a member
`, t.seeds)
	return err
}

func heading(r *scenario.Result) string {
	s := fmt.Sprintf("%s, %d members, load %g of %g/s, %s", r.Scenario, r.N, r.Rho, r.Capacity, timeLimits(r))
	if r.Shadow > 0 {
		s += fmt.Sprintf(", %d in shadow mode", r.Shadow)
	}
	if len(r.Extra) > 0 {
		s += ", with " + strings.Join(r.Extra, " and ")
	}
	return s
}

// timeLimits describes the attempt timeout and the deadline of a run.
func timeLimits(r *scenario.Result) string {
	switch {
	case r.Untimed:
		return fmt.Sprintf("deadline %gs, no attempt timeout", r.Deadline)
	case r.Deadline > 0:
		return fmt.Sprintf("deadline %gs, timeout %gs", r.Deadline, r.Timeout)
	}
	return fmt.Sprintf("timeout %gs", r.Timeout)
}

func seconds(s *float64) string {
	if s == nil {
		return "never"
	}
	return fmt.Sprintf("%.0f", *s)
}

// matrix prints goodput and recovery as a Markdown table with a column per policy, followed by
// Murmuration's other figures. With a single policy, it has a column per fleet size and no second
// table.
type matrix struct {
	w         io.Writer
	seeds     int
	onePolicy bool
	group     []scenario.Result
	grid
	ejections grid     // outlier ejection, in the pod scenarios
	ours      []string // lines of the second table
}

// grid is a table in Markdown. Rows and columns are in the order in which they were first set.
type grid struct {
	columns []string
	rows    []string
	cells   map[string]map[string]string
}

func (g *grid) set(row, column, cell string) {
	if g.cells == nil {
		g.cells = map[string]map[string]string{}
	}
	if g.cells[row] == nil {
		g.cells[row] = map[string]string{}
		g.rows = append(g.rows, row)
	}
	if !slices.Contains(g.columns, column) {
		g.columns = append(g.columns, column)
	}
	g.cells[row][column] = cell
}

func (g *grid) print(w io.Writer, first string) error {
	fmt.Fprintf(w, "| %s | %s |\n|---|%s\n", first, strings.Join(g.columns, " | "), strings.Repeat("---|", len(g.columns)))
	for _, row := range g.rows {
		var cells []string
		for _, c := range g.columns {
			cells = append(cells, g.cells[row][c])
		}
		if _, err := fmt.Fprintf(w, "| %s | %s |\n", row, strings.Join(cells, " | ")); err != nil {
			return err
		}
	}
	return nil
}

func (m *matrix) result(r scenario.Result) error {
	m.group = append(m.group, r)
	if len(m.group) < m.seeds {
		return nil
	}
	mean := scenario.Mean(m.group)
	m.group = m.group[:0]
	row, column := fmt.Sprintf("%s, %d", mean.Scenario, mean.N), mean.Policy
	if m.onePolicy {
		row, column = mean.Scenario, fmt.Sprintf("%d members", mean.N)
	}
	row += variant(&mean)
	if x := mean.Quiet; x != nil {
		m.set(fmt.Sprintf("%s, %g", row, mean.Rho), column, fmt.Sprintf("%.0f / %.0f / %.0f / %.2f / %d", 1000*x.P50, 1000*x.P99, 1000*x.P999, 100*x.Errors, x.Warnings))
		return nil
	}
	if mean.Rho != .8 || mean.Timeout != 1 || mean.Capacity != 1000 || mean.Deadline > 0 {
		row += fmt.Sprintf(" (load %g of %g/s, %s)", mean.Rho, mean.Capacity, timeLimits(&mean))
	}
	if x := mean.Classes; x != nil {
		m.set(row, column, fmt.Sprintf("%.2f / %.2f / %.2f", x.CriticalPlus, x.Critical, x.Sheddable))
		return nil
	}
	if x := mean.Pods; x != nil {
		m.set(row, column, fmt.Sprintf("%.2f / %.0f / %d", 100*x.Goodput, 1000*x.P99, x.Attempts))
		m.ejections.set(row, column, fmt.Sprintf("%s / %.1f", tenths(x.Known), 100*x.FalseEjections))
		return nil
	}
	if x := mean.Chain; x != nil {
		m.set(row, column, fmt.Sprintf("%.2f / %.2f / %s / %.2f", x.InFault, x.After, seconds(mean.Recovery), x.Attempts))
		return nil
	}
	if x := mean.Spare; x != nil {
		m.set(row, column, fmt.Sprintf("%.2f / %.2f / %.2f / %.2f", x.InFault, x.Own, x.Mean, x.Peak))
		return nil
	}
	m.set(row, column, fmt.Sprintf("%.2f / %s", mean.Goodput, seconds(mean.Recovery)))
	if strings.HasPrefix(mean.Policy, "murmuration") && !m.onePolicy {
		m.ours = append(m.ours, fmt.Sprintf("| %s | %s | %.2f | %.2f | %.2f | %s | %.1f / %.1f | %d | %d |", row, mean.Policy,
			mean.Amplification, mean.OnsetPeak, mean.Peak, share(mean.Retried), 100*mean.Needless, 100*mean.Unretried, mean.AttemptsDown, mean.Trips))
	}
	return nil
}

// variant returns what the name of a row says about shadow mode and further faults.
func variant(r *scenario.Result) (s string) {
	if r.Shadow > 0 {
		s += fmt.Sprintf(", %d in shadow mode", r.Shadow)
	}
	if len(r.Extra) > 0 {
		s += " + " + strings.Join(r.Extra, " + ")
	}
	return s
}

// tenths formats an optional time in seconds.
func tenths(s *float64) string {
	if s == nil {
		return "-"
	}
	return fmt.Sprintf("%.1f", *s)
}

// share formats an optional fraction.
func share(s *float64) string {
	if s == nil {
		return "-"
	}
	return fmt.Sprintf("%.2f", *s)
}

func (m *matrix) end() error {
	first := "scenario, members"
	if m.onePolicy {
		first = "scenario"
	}
	if err := m.print(m.w, first); err != nil {
		return err
	}
	if len(m.ejections.rows) > 0 {
		fmt.Fprint(m.w, "\nSeconds until half of the members eject each bad pod / share of the time, in %, that members eject a\nhealthy one:\n\n")
		return m.ejections.print(m.w, first)
	}
	if len(m.ours) == 0 {
		return nil
	}
	_, err := fmt.Fprintf(m.w, `
Murmuration's other figures in the same runs: attempts per call (fault + 10 s), the most
attempts of a second over the capacity in the first 4 s and after that (the worst of the seeds),
how many of the retries that calls wanted were made, the harm (calls in a hundred that were refused, or
failed and were not retried, though the endpoint would have responded in time), attempts that reached
the endpoint while it was down, and how often advice began to throttle a member (all seeds together).

`+"| scenario, members | policy | amplification | onset peak | peak | retries made / wanted | harm, %% | attempts while down | trips |\n|---|---|---|---|---|---|---|---|---|\n%s\n",
		strings.Join(m.ours, "\n"))
	return err
}

// progress prints the progress of a long run.
type progress struct {
	w           io.Writer
	quiet       bool
	total, have int
	began       time.Time
	printed     time.Time
}

func newProgress(w io.Writer, total int, quiet bool) *progress {
	return &progress{w: w, total: total, quiet: quiet, began: time.Now()}
}

func (p *progress) step(r scenario.Result) {
	p.have++
	if p.quiet || time.Since(p.printed) < time.Second && p.have < p.total {
		return
	}
	p.printed = time.Now()
	spent := time.Since(p.began)
	left := time.Duration(float64(spent) / float64(p.have) * float64(p.total-p.have))
	fmt.Fprintf(p.w, "%d of %d runs, %v, about %v left; last: %s, %d members, %s\n",
		p.have, p.total, spent.Round(time.Second), left.Round(time.Second), r.Scenario, r.N, r.Policy)
}

func (p *progress) done() {
	if !p.quiet {
		fmt.Fprintf(p.w, "%d runs in %v\n", p.total, time.Since(p.began).Round(time.Second))
	}
}
