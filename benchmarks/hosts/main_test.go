package main

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
)

func TestFlags(t *testing.T) {
	for args, want := range map[string]string{
		"":                       "",
		"-times 2 rolling node":  "",
		"rolling nod":            `there is no scenario "nod"`,
		"-times 0":               "-times is 0",
		"-parallel 0 -times -1":  "-parallel is 0",
		"-parallel 1 rolling -x": `there is no scenario "-x"`,
	} {
		var o options
		err := o.parse(strings.Fields(args), io.Discard)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
		if err == nil && len(o.scenarios) == 0 {
			t.Errorf("%q: no scenarios", args)
		}
	}
}

func TestList(t *testing.T) {
	var out bytes.Buffer
	if err := run(t.Context(), []string{"-list"}, &out, io.Discard); err != nil {
		t.Fatal(err)
	}
	if lines := strings.Count(out.String(), "\n"); lines != len(scenarios) {
		t.Errorf("%d lines for %d scenarios:\n%s", lines, len(scenarios), &out)
	}
	for i, s := range scenarios {
		if slices.ContainsFunc(scenarios[:i], func(o scenario) bool { return o.name == s.name }) {
			t.Errorf("there are two scenarios %s", s.name)
		}
	}
}

// TestVerdicts runs trivial scenarios in real namespaces, and checks the table of results.
func TestVerdicts(t *testing.T) {
	if err := network.Missing(); err != nil {
		t.Skip("no network of its own: ", err)
	}
	o := options{times: 1, parallel: 4, scenarios: []scenario{
		{"good", "", func(l *lab) {
			l.backend.Stall(time.Hour)
			l.note("measured")
		}},
		{"bad", "", func(l *lab) {
			l.errorf("wrong")
			l.note("goes on")
		}},
		{"broken", "", func(l *lab) {
			l.must(errors.New("disk full"))
			l.errorf("still there")
		}},
	}}
	results := o.runAll(t.Context(), &programs{}, io.Discard)
	for _, r := range results {
		r.took, r.busy = time.Second, false
	}
	var out bytes.Buffer
	if err := table(&out, results); err != nil {
		t.Fatal(err)
	}
	const want = `pass  good            1 s  measured
FAIL  bad             1 s  goes on
      wrong
FAIL  broken          1 s  
      lab failure: disk full
`
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &out, want)
	}
}

// TestAgain checks that with -again a scenario fails only if it fails twice, and that the table
// mentions the first failure.
func TestAgain(t *testing.T) {
	if err := network.Missing(); err != nil {
		t.Skip("no network of its own: ", err)
	}
	runs := 0
	o := options{times: 1, parallel: 1, again: true, scenarios: []scenario{
		{"once", "", func(l *lab) {
			if runs++; runs == 1 {
				l.errorf("a call was lost")
			}
		}},
		{"twice", "", func(l *lab) { l.errorf("wrong") }},
	}}
	results := o.runAll(t.Context(), &programs{}, io.Discard)
	if r := results[0]; r.outcome() != "pass" || !slices.Equal(r.measured, []string{"failed at first: a call was lost"}) {
		t.Errorf("%s, %q", r.outcome(), r.measured)
	}
	if r := results[1]; r.outcome() == "pass" {
		t.Error("what has failed twice counts as passed")
	}
}

func TestCalls(t *testing.T) {
	before := calls{"ok": 10, "failed": 1}
	c := calls{"ok": 25, "failed": 3, "refused by cluster": 2}.minus(before)
	if got, want := c.String(), "4 of 19 calls lost (2 failed, 2 refused by cluster)"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if got, want := c.minus(c).String(), "0 of 0 calls lost"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

// TestErrors checks that the errors of all lost calls since a given time are kept.
func TestErrors(t *testing.T) {
	now := time.Now()
	r := &replica{}
	for i, errs := range [][]string{{"first"}, {"second"}, nil, {"third", "fourth"}} {
		lost := []int{1, 2, 2, 4}[i]
		r.statuses = append(r.statuses, status{at: now.Add(time.Duration(i) * time.Second), Calls: calls{"ok": 10 * i, "failed": lost}, Errors: errs})
	}
	c, errs := callsSince([]*replica{r, r}, now)
	if c.lost() != 6 || c["ok"] != 60 || !slices.Equal(errs, []string{"second", "third", "fourth"}) {
		t.Errorf("%v: %q", c, errs)
	}
}

func TestSlowest(t *testing.T) {
	all := histogram{5: 900, 20: 95, 1000: 5}
	for share, want := range map[float64]time.Duration{.001: time.Second, .01: 20 * time.Millisecond, .5: 5 * time.Millisecond} {
		if got := all.slowest(share); got != want {
			t.Errorf("%v took %v or longer, want %v", share, got, want)
		}
	}
	if got := (histogram{}).slowest(.01); got != 0 {
		t.Errorf("without calls: %v", got)
	}
}

// logging returns a replica whose process has logged the lines and exited.
func logging(t *testing.T, name string, lines ...string) *replica {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `echo "$0" >&2`, strings.Join(lines, "\n"))
	p, err := program.Start(cmd, cmd.Start, "", func(status) {})
	if err != nil {
		t.Fatal(err)
	}
	<-p.Done
	return &replica{Process: p, name: name}
}

func TestWarnings(t *testing.T) {
	a := logging(t, "a",
		`time=2026-01-01T00:00:00Z level=INFO msg="all is well"`,
		`time=2026-01-01T00:00:01Z level=WARN msg="10.77.1.2:7960 is slow" for=2s`,
		`time=2026-01-01T00:00:02Z level=ERROR msg="disk full"`,
	)
	b := logging(t, "b", `time=2026-01-01T00:00:03Z level=WARN msg="10.77.1.3:7960 is slow" for=11.5ms`)
	want := []string{`2 x a: "10.77.1.2:7960 is slow" for=2s`, `1 x a: "disk full"`}
	if got := warnings([]*replica{a, b}); !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	if !a.logged("10.77", "slow") || a.logged("slow", "room") {
		t.Error("words are to be on one line")
	}
}
