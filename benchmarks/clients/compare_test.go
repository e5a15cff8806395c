package main

import (
	"errors"
	"slices"
	"testing"
)

func outcomes(o map[string]outcome) report { return report{outcomes: o} }

func TestWorse(t *testing.T) {
	one := outcomes(map[string]outcome{
		"TestSame": passed, "TestSkipped": skipped, "TestBroken": failed, "TestEnds": passed, "TestGone": passed,
		"TestParent": passed, "TestParent/h1": passed, "TestParent/h2": passed,
	})
	other := outcomes(map[string]outcome{
		"TestSame": passed, "TestSkipped": passed, "TestBroken": failed, "TestEnds": hung, "TestMore": failed,
		"TestParent": failed, "TestParent/h1": passed, "TestParent/h2": failed,
	})
	if got, want := worse(one, other), []string{"TestEnds", "TestGone", "TestParent/h2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNames(t *testing.T) {
	for _, c := range []struct{ test, alone, only string }{
		{"TestX", "TestX", "^TestX$"},
		{"TestX/h1", "TestX/h1", "^TestX$/^h1$"},
		{"TestX/h1/a+b", "TestX/h1", `^TestX$/^h1$/^a\+b$`},
	} {
		if got := isolate(c.test); got != c.alone {
			t.Errorf("alone(%s) = %s", c.test, got)
		}
		if got := only(c.test); got != c.only {
			t.Errorf("only(%s) = %s", c.test, got)
		}
	}
	if covers("TestX", "TestXY") || !covers("TestX", "TestX") || !covers("TestX", "TestX/h1") || covers("TestX/h1", "TestX/h2") {
		t.Error("a test covers itself and its subtests")
	}
}

func TestExamine(t *testing.T) {
	const p, f, h = passed, failed, hung
	for _, c := range []struct {
		name    string
		with    outcome // in the full run with Murmuration's client
		runs    map[mode][]outcome
		differs bool
		anybody bool
	}{
		{"differs", f, map[mode][]outcome{group: {f}}, true, false},
		{"hangs", "", map[mode][]outcome{group: {h, h}}, true, false},
		{"was in another one's way", f, nil, false, false},
		{"every other time", f, map[mode][]outcome{group: {p, p, f}}, true, false},
		{"too seldom", "", map[mode][]outcome{group: {p, f}}, false, false},
		{"fails with the plain client, too", f, map[mode][]outcome{plain: {p, f}, group: {p, f}}, false, false},
		{"with any wrapper", f, map[mode][]outcome{group: {f}, wrapper: {f}}, true, true},
		{"with any wrapper, now and then", f, map[mode][]outcome{group: {f}, wrapper: {p, p, f}}, true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			ran := map[mode]int{}
			found, err := examine("TestX", outcomes(map[string]outcome{"TestX": c.with}), func(by mode) (report, error) {
				n := ran[by]
				ran[by]++
				if n < len(c.runs[by]) {
					return outcomes(map[string]outcome{"TestX": c.runs[by][n]}), nil
				}
				return outcomes(map[string]outcome{"TestX": passed}), nil
			})
			if err != nil || (len(found) == 1) != c.differs || c.differs && found[0].anyWrapper != c.anybody {
				t.Errorf("found %v, %v", found, err)
			}
		})
	}
	broken := errors.New("no such program")
	if _, err := examine("TestX", report{}, func(mode) (report, error) { return report{}, broken }); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
}
