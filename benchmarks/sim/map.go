package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peers"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/scenario"
)

// mapFlags are the flags of -map.
type mapFlags struct {
	on      bool
	against string
	draw    int
	worst   int
	keep    string
}

func (m *mapFlags) flags(f *flag.FlagSet) {
	f.BoolVar(&m.on, "map", false, "compare -policy with the best peer in each of 384 ordinary failure cases, or in those that the other flags name")
	f.StringVar(&m.against, "against", "peers", "with -map: the policies to compare with; peers are all but murmuration")
	f.IntVar(&m.draw, "draw", 0, "with -map: number of random failure cases, drawn from -seed")
	f.IntVar(&m.worst, "worst", 12, "with -map: number of cases to list in which a peer is ahead, worst first")
	f.StringVar(&m.keep, "keep", "", "with -map: measure the peers, and keep their figures in this file; sim/peers.csv is built in")
}

// The seeds of the map.
const (
	mapSeed  = 41
	mapSeeds = 2
)

// mapDefaults are the defaults of the other flags with -map.
var mapDefaults = map[string]string{
	"scenario": "S1s,S3,S3w,S3q,S4-30f,S4-60b,S7,S11",
	"n":        "3,12",
	"capacity": "50,300",
	"timeout":  "400ms,3s",
	"fault":    "none,exponential,bimodal,pauses,spells,slower",
	"policy":   "murmuration",
	"seed":     fmt.Sprint(mapSeed),
	"seeds":    fmt.Sprint(mapSeeds),
}

// complete validates the flags, and applies the defaults of -map to those that are not set.
func (m *mapFlags) complete(f *flag.FlagSet) error {
	set := map[string]bool{}
	f.Visit(func(x *flag.Flag) { set[x.Name] = true })
	if !m.on {
		for _, name := range []string{"against", "draw", "worst", "keep"} {
			if set[name] {
				return fmt.Errorf("-%s goes with -map", name)
			}
		}
		return nil
	}
	for _, name := range []string{"scenario", "n", "capacity", "timeout", "fault", "rho"} {
		if m.draw != 0 && set[name] {
			return fmt.Errorf("-draw draws -%s", name)
		}
	}
	if set["shadow"] || set["trace"] {
		return errors.New("-shadow and -trace do not go with -map")
	}
	if set["deadline"] || set["losses"] {
		return errors.New("-deadline and -losses do not go with -map")
	}
	if m.draw < 0 || m.worst < 0 {
		return errors.New("-draw and -worst must not be negative")
	}
	if m.draw > 0 && m.keep != "" {
		return errors.New("-keep is for the map, not for what -draw draws")
	}
	for name, value := range mapDefaults {
		if name == "seeds" && m.draw > 0 {
			value = "1"
		}
		if !set[name] {
			if err := f.Set(name, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// runMap runs the policies in each cell of the map, and the peers whose results are not cached.
func (o *options) runMap(stdout, stderr io.Writer) error {
	subjects, err := findPolicies(o.policies, o.alone)
	if err != nil {
		return err
	}
	others := peers.All()
	if o.against != "peers" {
		if others, err = findPolicies(o.against, false); err != nil {
			return fmt.Errorf("-against: %w", err)
		}
	}
	others = slices.DeleteFunc(others, func(p sim.Strategy) bool {
		return slices.ContainsFunc(subjects, func(s sim.Strategy) bool { return s.Name == p.Name })
	})
	if len(others) == 0 {
		return errors.New("-against: there is no policy to compare with")
	}
	var cells []job
	if o.draw > 0 {
		cells = draw(o.draw, o.seed)
	} else if cells, err = o.cells(); err != nil {
		return err
	}
	known := o.known()
	if o.keep != "" {
		subjects, others, known = nil, peers.All(), nil
	}
	c := comparison{subjects: names(subjects), peers: names(others)}
	var jobs []job
	var fill []*figures // one for each group of o.seeds jobs
	for _, at := range cells {
		s := &standing{cell: at, by: map[string]*figures{}}
		c.cells = append(c.cells, s)
		for _, p := range slices.Concat(subjects, others) {
			s.by[p.Name] = &figures{}
			if goodput, ok := known[at.flags()][p.Name]; ok && !slices.Contains(c.subjects, p.Name) {
				s.by[p.Name].goodput = goodput
				continue
			}
			fill = append(fill, s.by[p.Name])
			jobs = append(jobs, o.seeded(at, p)...)
		}
	}
	p := newProgress(stderr, len(jobs), o.quiet)
	var out output = &collector{seeds: o.seeds, fill: fill}
	if o.json {
		out = &lines{w: stdout}
	}
	if err := runAll(jobs, o.workers, p, out); err != nil {
		return err
	}
	p.done()
	switch {
	case o.json:
		return nil
	case o.keep != "":
		return keep(o.keep, &c)
	}
	return c.print(stdout, o.worst)
}

func names(policies []sim.Strategy) (l []string) {
	for _, p := range policies {
		l = append(l, p.Name)
	}
	return l
}

// flags returns the command-line flags that reproduce a cell.
func (j *job) flags() string {
	p := &j.params
	s := fmt.Sprintf("-scenario %s -n %d -capacity %g -timeout %v -fault %s", j.scenario.ID, p.N, p.Capacity, p.Timeout, j.extras())
	if p.Rho != .8 {
		s += fmt.Sprintf(" -rho %g", p.Rho)
	}
	if p.Seed != 0 {
		s += fmt.Sprintf(" -seed %d -seeds 1", p.Seed)
	}
	return s
}

// extras returns the additional faults of a cell, in the syntax of -fault.
func (j *job) extras() string {
	var l []string
	for _, x := range j.params.Extras {
		l = append(l, x.ID)
	}
	if len(l) == 0 {
		return "none"
	}
	return strings.Join(l, "+")
}

// figures are the results of a policy in a cell.
type figures struct{ goodput, needless float64 }

// collector averages the results over the seeds.
type collector struct {
	seeds int
	fill  []*figures
	group []scenario.Result
}

func (c *collector) result(r scenario.Result) error {
	if c.group = append(c.group, r); len(c.group) == c.seeds {
		m := scenario.Mean(c.group)
		*c.fill[0] = figures{m.Goodput, m.Needless}
		c.fill, c.group = c.fill[1:], c.group[:0]
	}
	return nil
}

func (c *collector) end() error { return nil }
