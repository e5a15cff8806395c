package main

import (
	"bytes"
	"io"
	"maps"
	"os"
	"strings"
	"testing"
)

// TestMap runs a part of the map, and checks that the peers' cached results equal fresh ones.
func TestMap(t *testing.T) {
	t.Parallel()
	args := []string{"-map", "-scenario", "S1s,S3", "-n", "3", "-capacity", "50", "-timeout", "400ms", "-fault", "none,spells"}
	out := output1(t, args...)
	for _, want := range []string{
		"| 4 cells | goodput | best peer of each | behind it by over 0.02 | ",
		"\n| peer | goodput | ahead of murmuration |\n", "\n| vegas | ",
		"\n| kind | cells | murmuration | best peer of each | murmuration behind it |\n", "\n| S1s | 2 | ", "\n| server: spells | 2 | ",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
	if strings.Contains(out, "members") {
		t.Errorf("all cells have three members, but it is a kind:\n%s", out)
	}
	if unknown := output1(t, append(args, "-page", "1", "-against", "backoff,vegas", "-seed", "42", "-seeds", "1")...); strings.Count(unknown, "\n| gradient2 | ") != 0 || !strings.Contains(unknown, "\n| vegas | ") {
		t.Errorf("compared with two peers:\n%s", unknown)
	}
}

// TestDraw checks that the printed flags of a random cell reproduce it.
func TestDraw(t *testing.T) {
	t.Parallel()
	cells := draw(100, 7)
	if few := draw(10, 7); few[9].flags() != cells[9].flags() || draw(10, 8)[9].flags() == few[9].flags() {
		t.Error("the same seed draws something else, or another one the same")
	}
	for _, c := range cells {
		var o options
		if err := o.parse(append(strings.Fields(c.flags()), "-map"), io.Discard); err != nil {
			t.Fatal(err)
		}
		again, err := o.cells()
		if err != nil || len(again) != 1 || o.seeds != 1 || o.seed != c.params.Seed {
			t.Fatalf("%s is %d cells, with %d seeds from %d on: %v", c.flags(), len(again), o.seeds, o.seed, err)
		}
		again[0].params.Seed = o.seed
		if again[0].flags() != c.flags() {
			t.Errorf("%s is %s", c.flags(), again[0].flags())
		}
	}
	args := []string{"-map", "-draw", "3", "-seed", "7", "-policy", "local,murmuration", "-against", "no retries,vegas"}
	if one, two := output1(t, args...), output1(t, args...); one != two || !strings.Contains(one, "| 3 cells |") {
		t.Errorf("two runs give\n%s\nand\n%s", one, two)
	}
}

// TestComparison checks the tables of invented results.
func TestComparison(t *testing.T) {
	c := comparison{subjects: []string{"us"}, peers: []string{"a", "b"}}
	for i, goodput := range [][3]float64{{.9, .8, .7}, {.5, .53, .4}, {.6, .1, .9}, {.7, .71, .7}} {
		cell := draw(4, 1)[i]
		cell.params.N = i + 1
		c.cells = append(c.cells, &standing{cell: cell, by: map[string]*figures{
			"us": {goodput[0], .01}, "a": {goodput[1], 0}, "b": {goodput[2], 0},
		}})
	}
	var b bytes.Buffer
	if err := c.print(&b, 10); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| us | 0.675 | 0.735 | 2 | 1 | 1 | 1.0 % |\n",
		"| a | 0.535 | 1 |\n", "| b | 0.675 | 1 |\n",
		"| 3 members | 1 | 0.600 | 0.900 | 1 |\n",
		"| the worst cells | us | best peer |\n|---|---|---|\n| `" + c.cells[2].cell.flags() + "` | 0.600 | 0.900, b |\n| `" + c.cells[1].cell.flags() + "` | 0.500 | 0.530, a |\n",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("no %q in\n%s", want, b.String())
		}
	}
	file := t.TempDir() + "/peers.csv"
	if err := keep(file, &c); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if got := read(text)[c.cells[2].cell.flags()]; err != nil || !maps.Equal(got, map[string]float64{"a": .1, "b": .9}) {
		t.Errorf("what is kept is read as %v: %v", got, err)
	}
}

// TestRanges checks that many distinct values are grouped into three ranges.
func TestRanges(t *testing.T) {
	var c comparison
	for _, j := range draw(90, 1) {
		c.cells = append(c.cells, &standing{cell: j})
	}
	l := c.ranged("%s members", func(j *job) float64 { return float64(j.params.N) })
	if len(l) != 3 || !strings.HasPrefix(l[0].name, "3 to ") || !strings.HasSuffix(l[2].name, " to 40 members") {
		t.Fatalf("the ranges are %v", l)
	}
	for _, k := range l {
		if n := len(k.cells); n < 25 || n > 35 {
			t.Errorf("%s are %d of 90 cells", k.name, n)
		}
	}
}
