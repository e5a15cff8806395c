package main

import (
	"fmt"
	"io"

	"github.com/murmuration-go/murmuration/internal/sim/scenario"
)

// losses prints the failed calls and the load on the failing server as a Markdown table. Each column
// names a policy with its time limits.
type losses struct {
	w     io.Writer
	seeds int
	group []scenario.Result
	grid
}

func (l *losses) result(r scenario.Result) error {
	l.group = append(l.group, r)
	if len(l.group) < l.seeds {
		return nil
	}
	mean := scenario.Mean(l.group)
	l.group = l.group[:0]
	row := fmt.Sprintf("%s, %d%s", mean.Scenario, mean.N, variant(&mean))
	if mean.Rho != .8 || mean.Capacity != 1000 {
		row += fmt.Sprintf(" (load %g of %g/s)", mean.Rho, mean.Capacity)
	}
	column := fmt.Sprintf("%s (%s)", mean.Policy, timeLimits(&mean))
	l.set(row, column, fmt.Sprintf("%.1f %% / %.0f", 100*(1-mean.Goodput), mean.FaultLoad))
	return nil
}

func (l *losses) end() error {
	if err := l.print(l.w, "scenario, members"); err != nil {
		return err
	}
	_, err := fmt.Fprintf(l.w, `
A cell has the calls that failed, from the onset of the fault to 60 s after its end, and the requests
a second that reached the failing server during the fault. Seeds per cell: %d.
`, l.seeds)
	return err
}
