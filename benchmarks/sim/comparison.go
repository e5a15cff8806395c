package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
)

// comparison holds the results of some policies and their peers in each cell.
type comparison struct {
	subjects, peers []string
	cells           []*standing
}

// standing holds the results of all policies in one cell.
type standing struct {
	cell job
	by   map[string]*figures
}

// best returns the peer with the highest goodput, and that goodput.
func (s *standing) best(peers []string) (who string, goodput float64) {
	goodput = -1
	for _, p := range peers {
		if x := s.by[p].goodput; x > goodput {
			who, goodput = p, x
		}
	}
	return who, goodput
}

// behind returns by how much the best peer is ahead of a policy.
func (c *comparison) behind(s *standing, policy string) float64 {
	_, best := s.best(c.peers)
	return best - s.by[policy].goodput
}

func count(cells []*standing, is func(*standing) bool) (n int) {
	for _, s := range cells {
		if is(s) {
			n++
		}
	}
	return n
}

func mean(cells []*standing, of func(*standing) float64) (sum float64) {
	for _, s := range cells {
		sum += of(s) / float64(len(cells))
	}
	return sum
}

const ahead = .02 // a lead in goodput that exceeds the noise of two seeds

// print prints Markdown tables: the totals, each policy's worst cells, the kinds of cells, and the
// peers.
func (c *comparison) print(w io.Writer, worst int) error {
	whole, kinds, each := c.whole(), c.byKind(), c.each()
	err := whole.print(w, fmt.Sprintf("%d cells", len(c.cells)))
	for _, p := range c.subjects {
		g := c.worst(p, worst)
		err = errors.Join(err, g.after(w, "the worst cells"))
	}
	return errors.Join(err, kinds.after(w, "kind"), each.after(w, "peer"))
}

// after prints a table below another one, unless it has no rows.
func (g *grid) after(w io.Writer, first string) error {
	if len(g.rows) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	return g.print(w, first)
}

func (c *comparison) whole() (g grid) {
	for _, p := range c.subjects {
		g.set(p, "goodput", c.goodput(c.cells, p))
		g.set(p, "best peer of each", c.bests(c.cells))
		for _, x := range []float64{ahead, .05, .1} {
			g.set(p, fmt.Sprintf("behind it by over %g", x), fmt.Sprint(count(c.cells, func(s *standing) bool { return c.behind(s, p) > x })))
		}
		g.set(p, "refused needlessly", fmt.Sprintf("%.1f %%", 100*mean(c.cells, func(s *standing) float64 { return s.by[p].needless })))
	}
	return g
}

func (c *comparison) each() (g grid) {
	for _, peer := range c.peers {
		g.set(peer, "goodput", c.goodput(c.cells, peer))
		for _, p := range c.subjects {
			g.set(peer, "ahead of "+p, fmt.Sprint(count(c.cells, func(s *standing) bool { return s.by[peer].goodput-s.by[p].goodput > ahead })))
		}
	}
	return g
}

func (c *comparison) byKind() (g grid) {
	for _, k := range c.kinds() {
		g.set(k.name, "cells", fmt.Sprint(len(k.cells)))
		for _, p := range c.subjects {
			g.set(k.name, p, c.goodput(k.cells, p))
		}
		g.set(k.name, "best peer of each", c.bests(k.cells))
		for _, p := range c.subjects {
			g.set(k.name, p+" behind it", fmt.Sprint(count(k.cells, func(s *standing) bool { return c.behind(s, p) > ahead })))
		}
	}
	return g
}

func (c *comparison) goodput(cells []*standing, policy string) string {
	return fmt.Sprintf("%.3f", mean(cells, func(s *standing) float64 { return s.by[policy].goodput }))
}

func (c *comparison) bests(cells []*standing) string {
	return fmt.Sprintf("%.3f", mean(cells, func(s *standing) float64 { _, x := s.best(c.peers); return x }))
}

// worst returns the cells in which a peer has the largest lead over a policy.
func (c *comparison) worst(policy string, most int) (g grid) {
	cells := slices.Clone(c.cells)
	slices.SortStableFunc(cells, func(a, b *standing) int { return cmp.Compare(c.behind(b, policy), c.behind(a, policy)) })
	for _, s := range cells[:min(most, len(cells))] {
		if c.behind(s, policy) <= ahead {
			break
		}
		who, best := s.best(c.peers)
		cell := "`" + s.cell.flags() + "`"
		g.set(cell, policy, fmt.Sprintf("%.3f", s.by[policy].goodput))
		g.set(cell, "best peer", fmt.Sprintf("%.3f, %s", best, who))
	}
	return g
}
