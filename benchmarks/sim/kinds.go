package main

import (
	"cmp"
	"fmt"
	"slices"
)

// kind is a set of cells with a common property.
type kind struct {
	name  string
	cells []*standing
}

// kinds groups the cells by each property in which they differ.
func (c *comparison) kinds() []kind {
	return slices.Concat(
		byName(c.named(func(j *job) string { return j.scenario.ID })),
		byName(c.named(func(j *job) string { return "server: " + j.extras() })),
		c.ranged("%v members", func(j *job) float64 { return float64(j.params.N) }),
		c.ranged("capacity %v/s", func(j *job) float64 { return j.params.Capacity }),
		c.ranged("load %v", func(j *job) float64 { return j.params.Rho }),
		c.ranged("timeout %v s", func(j *job) float64 { return j.params.Timeout.Seconds() }),
		c.ranged("%v calls per second and member", func(j *job) float64 {
			return j.params.Rho * j.params.Capacity / float64(j.params.N)
		}),
	)
}

// named groups the cells by a name. It returns nil if all have the same name.
func (c *comparison) named(name func(*job) string) (l []kind) {
	for _, s := range c.cells {
		n := name(&s.cell)
		i := slices.IndexFunc(l, func(k kind) bool { return k.name == n })
		if i < 0 {
			i, l = len(l), append(l, kind{name: n})
		}
		l[i].cells = append(l[i].cells, s)
	}
	if len(l) < 2 {
		return nil
	}
	return l
}

func byName(l []kind) []kind {
	slices.SortFunc(l, func(a, b kind) int { return cmp.Compare(a.name, b.name) })
	return l
}

// ranged groups the cells by a number: by value if there are few, or else in three ranges of about
// equal size.
func (c *comparison) ranged(format string, number func(*job) float64) []kind {
	const few = 4
	cells := slices.SortedStableFunc(slices.Values(c.cells), func(a, b *standing) int {
		return cmp.Compare(number(&a.cell), number(&b.cell))
	})
	var numbers []float64
	for _, s := range cells {
		numbers = append(numbers, number(&s.cell))
	}
	show := func(x float64) string { return fmt.Sprintf("%.3g", x) }
	if len(slices.Compact(slices.Clone(numbers))) <= few {
		sorted := comparison{cells: cells}
		return sorted.named(func(j *job) string { return fmt.Sprintf(format, show(number(j))) })
	}
	var l []kind
	for from := 0; from < len(cells); {
		to := max(from+1, (len(l)+1)*len(cells)/3)
		for to < len(cells) && numbers[to] == numbers[to-1] {
			to++
		}
		l = append(l, kind{fmt.Sprintf(format, show(numbers[from])+" to "+show(numbers[to-1])), cells[from:to]})
		from = to
	}
	return l
}
