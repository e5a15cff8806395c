package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestRead(t *testing.T) {
	lines := 0
	r, err := read(strings.NewReader(`{"Action":"start"}
{"Action":"run","Test":"TestGood"}
{"Action":"output","Test":"TestGood","Output":"=== RUN   TestGood\n"}
{"Action":"pass","Test":"TestGood"}
{"Action":"run","Test":"TestBad"}
{"Action":"output","Test":"TestBad","Output":"    x_test.go:1: oh\n"}
{"Action":"fail","Test":"TestBad"}
{"Action":"run","Test":"TestEndless"}
{"Action":"pause","Test":"TestEndless"}
{"Action":"cont","Test":"TestEndless"}
{"Action":"run","Test":"TestWaits"}
{"Action":"pause","Test":"TestWaits"}
something that the program printed by itself
{"Action":"output","Output":"exit status 1\n"}
`), func() { lines++ })
	if err != nil || lines != 14 {
		t.Errorf("heard %d lines, %v", lines, err)
	}
	if want := map[string]outcome{"TestGood": passed, "TestBad": failed, "TestEndless": hung, "TestWaits": waiting}; !maps.Equal(r.outcomes, want) {
		t.Errorf("got %v, want %v", r.outcomes, want)
	}
	if len(r.output) != 1 || r.output["TestBad"] != "    x_test.go:1: oh\n" {
		t.Errorf("said: %q", r.output)
	}
}

func TestEnded(t *testing.T) {
	for name, c := range map[string]struct {
		outcomes map[string]outcome
		said     map[string]string
		want     []string
	}{
		"nobody": {map[string]outcome{"TestX": failed}, map[string]string{"TestX": "x_test.go:1: oh\n"}, nil},
		"a panic": {
			map[string]outcome{"TestX": failed, "TestWaits": waiting},
			map[string]string{"TestX": "--- FAIL: TestX (0.00s)\npanic: oh\n"},
			[]string{"TestX"},
		},
		"one in a subtest": {
			map[string]outcome{"Test": hung, "Test/a": passed, "Test/b": failed},
			map[string]string{"Test/b": "--- FAIL: Test/b (0.00s)\npanic: oh\n"},
			[]string{"Test/b"},
		},
		"one that hangs, or exits": {
			map[string]outcome{"TestX": hung, "TestX/h1": hung, "TestX/h1/a": hung, "TestY": passed, "TestWaits": hung, "TestWaits/a": waiting},
			nil,
			[]string{"TestX/h1"},
		},
	} {
		if got := (report{outcomes: c.outcomes, output: c.said}).ended(); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestEdit(t *testing.T) {
	e := edit{"lib", "x.go", "old", "new"}
	if got, err := e.in("an old thing"); got != "an new thing" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	for _, text := range []string{"nothing", "old and old"} {
		if _, err := e.in(text); err == nil {
			t.Errorf("%q was edited", text)
		}
	}
}
