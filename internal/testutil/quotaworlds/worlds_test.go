package quotaworlds

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

var (
	worlds    = flag.Uint64("worlds", 0, "how many worlds TestTable draws")
	firstSeed = flag.Uint64("seed", 1, "the seed of its first world")
)

// verdict compares the two runs of a world.
type verdict struct {
	*world
	ours, plain result
}

func judge(t *testing.T, w *world) verdict { return verdict{w, w.run(t, true), w.run(t, false)} }

func fraction(part, whole int) float64 { return float64(part) / float64(max(whole, 1)) }

func (v *verdict) extraFailures() float64 {
	return fraction(v.ours.failed-v.plain.failed, v.ours.calls)
}
func (v *verdict) usage() float64      { return fraction(v.ours.served(), v.plain.served()) }
func (v *verdict) rejections() float64 { return fraction(v.ours.rejected, v.ours.requests) }

func (v *verdict) extraLateFailures() float64 {
	return fraction(v.ours.lateFailed-v.plain.lateFailed, v.ours.lateCalls)
}

// goal is one of the goals in the package comment.
type goal struct {
	name    string
	applies func(*verdict) bool
	holds   func(*verdict) bool
}

var goals = []goal{
	{"at most 1 % more calls fail", func(v *verdict) bool { return !v.overloaded() }, func(v *verdict) bool { return v.extraFailures() <= .01 }},
	{"so it is a minute after a fault", func(v *verdict) bool { return !v.overloaded() && v.fault != noFault }, func(v *verdict) bool { return v.extraLateFailures() <= .01 }},
	{"95 % are used", (*verdict).overloaded, func(v *verdict) bool { return v.usage() >= .95 }},
	{"at most 2 % get 429", (*verdict).overloaded, func(v *verdict) bool { return v.rejections() <= .02 }},
}

// misses describes the goals that a world misses, or returns "".
func (v *verdict) misses() string {
	var missed []string
	for _, g := range goals {
		if g.applies(v) && !g.holds(v) {
			missed = append(missed, g.name)
		}
	}
	if missed == nil {
		return ""
	}
	return fmt.Sprintf("%v misses %q: %.1f %% more calls fail, %.1f %% late; %.0f %% are used, %.1f %% get 429",
		v.world, missed, 100*v.extraFailures(), 100*v.extraLateFailures(), 100*v.usage(), 100*v.rejections())
}

// class returns the row of the table to which a world belongs.
func (w *world) class() string {
	switch {
	case w.kind == concurrency:
		return "concurrent calls"
	case w.headers == noHeaders && !w.stated:
		return "neither stated nor in headers"
	}
	source := "learned from headers"
	if w.stated && w.headers == noHeaders {
		source = "stated, without headers"
	} else if w.stated {
		source = "stated, with headers"
	}
	if w.limit.Per > time.Minute {
		return source + "; an hour or a day"
	}
	return source + "; up to a minute"
}

// TestTable prints in how many drawn worlds each goal holds, and logs those that miss one.
func TestTable(t *testing.T) {
	if *worlds == 0 {
		t.Skip("it needs the flag -worlds")
	}
	nettest.SkipUnderRace(t)
	rows := map[string][]verdict{}
	for i := range *worlds {
		v := judge(t, new(draw(*firstSeed+i)))
		rows[v.class()] = append(rows[v.class()], v)
		if text := v.misses(); text != "" {
			t.Log(text)
		}
	}
	var table strings.Builder
	table.WriteString("| limit |")
	for _, g := range goals {
		table.WriteString(" " + g.name + " |")
	}
	table.WriteString("\n|---|" + strings.Repeat("--:|", len(goals)) + "\n")
	for _, class := range slices.Sorted(maps.Keys(rows)) {
		table.WriteString("| " + class + " |")
		for _, g := range goals {
			table.WriteString(" " + g.tally(rows[class]) + " |")
		}
		table.WriteString("\n")
	}
	fmt.Print(table.String())
}

// tally says in how many of the worlds to which it applies the goal holds.
func (g *goal) tally(all []verdict) string {
	var applies, holds int
	for i := range all {
		if !g.applies(&all[i]) {
			continue
		}
		applies++
		if g.holds(&all[i]) {
			holds++
		}
	}
	return fmt.Sprintf("%d of %d", holds, applies)
}
