// Command tables compares rate limiters against models of real API providers, in virtual time.
//
//	go run ./quota/tables -vendor minute -n 1,20 -load over,waves
//
// Each cell gives the successful calls relative to those of an ideal limiter, and in parentheses
// the share of requests that the provider rejected. The results do not depend on the machine's
// load.
package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
	"github.com/murmuration-go/murmuration/internal/sim/quotasim"
)

func main() { command.Main("tables", run) }

// columns are the limiters that are compared.
var columns = [...]struct{ name, title string }{
	{"none", "no limiter, with backoff"}, {"rate", "`x/time/rate`, the limit divided"}, {"ours", "shared"},
}

// cell is one configuration, simulated with each limiter.
type cell struct {
	quotasim.Config
	good, refused [len(columns)]float64
	has           [len(columns)]bool
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	f := flag.NewFlagSet("tables", flag.ContinueOnError)
	f.SetOutput(stderr)
	names := f.String("vendor", "", "regular expression for the names of vendors; empty: all")
	sizes := f.String("n", "1,3,20", "numbers of replicas")
	loads := f.String("load", "over,under,waves", "kinds of demand")
	cut := f.Int("cut", 0, "replicas that are cut off from the others for a minute")
	seeds := f.Int("seeds", 1, "runs with different seeds, of which the table has the means")
	first := f.Int("seed", 1, "the first seed")
	scale := f.Float64("scale", 1, "factor for the limits in the vendors' names")
	behind := f.Float64("behind", -1, "print only cells in which another limiter is ahead by more than this")
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("%q is not a flag; lists are separated by commas, without spaces", f.Arg(0))
	}
	match, err := regexp.Compile(*names)
	if err != nil {
		return fmt.Errorf("-vendor: %w", err)
	}
	if *seeds < 1 {
		return fmt.Errorf("-seeds is %d; want 1 or more", *seeds)
	}
	var cells []*cell
	for _, v := range quotasim.Providers(*scale) {
		if !match.MatchString(v.Name) {
			continue
		}
		for _, load := range strings.Split(*loads, ",") {
			if quotasim.Loads[load] == nil {
				return fmt.Errorf("-load: there is no %q; there are over, under and waves", load)
			}
			for _, size := range strings.Split(*sizes, ",") {
				n, err := strconv.Atoi(size)
				if err != nil || n < 1 {
					return fmt.Errorf("-n: %q is not a number of replicas", size)
				}
				cells = append(cells, &cell{Config: quotasim.Config{Provider: v, Load: load, Members: n, Cut: min(*cut, n-1)}})
			}
		}
	}
	var all sync.WaitGroup
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	for _, c := range cells {
		slots <- struct{}{}
		all.Go(func() {
			defer func() { <-slots }()
			for seed := range *seeds {
				if ctx.Err() == nil {
					c.run(uint64(seed+*first), float64(*seeds))
				}
			}
		})
	}
	all.Wait()
	if err := ctx.Err(); err != nil {
		return err
	}
	printCells(stdout, cells, *behind)
	return nil
}

func (c *cell) run(seed uint64, seeds float64) {
	c.Seed = seed
	possible := quotasim.Possible(c.Config)
	for i, limiter := range columns {
		if c.has[i] = limiter.name != "rate" || c.Provider.Limit.Per > 0; !c.has[i] { // x/time/rate needs a known limit.
			continue
		}
		x := c.Config
		x.Limiter = limiter.name
		r := quotasim.Run(x)
		c.good[i] += r.Good / possible / seeds
		c.refused[i] += r.Refused / seeds
	}
}

func printCells(w io.Writer, cells []*cell, least float64) {
	fmt.Fprint(w, "| vendor | demand | replicas |")
	for _, limiter := range columns {
		fmt.Fprintf(w, " %s |", limiter.title)
	}
	fmt.Fprintf(w, "\n%s|\n", strings.Repeat("|---", 3+len(columns)))
	var good, refused, n [len(columns)]float64
	behind := map[float64]int{}
	for _, c := range cells {
		lacks := 0.
		for i := range columns {
			if c.has[i] {
				good[i], refused[i], n[i] = good[i]+c.good[i], refused[i]+c.refused[i], n[i]+1
				lacks = max(lacks, min(c.good[i], 1)-c.good[len(columns)-1])
			}
		}
		for _, by := range []float64{.02, .1} {
			if lacks > by {
				behind[by]++
			}
		}
		if lacks <= least {
			continue
		}
		fmt.Fprintf(w, "| %s | %s | %d |", c.Provider.Name, c.Load, c.Members)
		for i := range columns {
			row(w, c.good[i], c.refused[i], c.has[i])
		}
		fmt.Fprintln(w)
	}
	fmt.Fprint(w, "| mean | | |")
	for i := range columns {
		row(w, good[i]/max(n[i], 1), refused[i]/max(n[i], 1), n[i] > 0)
	}
	fmt.Fprintf(w, "\n\nIn %d of %d cells another limiter is ahead by more than 0.02, in %d by more than 0.1.\n", behind[.02], len(cells), behind[.1])
}

func row(w io.Writer, good, refused float64, has bool) {
	if !has {
		fmt.Fprint(w, " |")
		return
	}
	fmt.Fprintf(w, " %.2f (%.0f %%) |", good, 100*refused)
}
