package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A mode selects the client through which the tests send their calls. They read it from the
// environment variable SEND_BY.
type mode string

const (
	plain   mode = "plain"
	wrapper mode = "wrapper" // a wrapper that only calls the plain client
)

// group is the mode under test. The flag -per-host changes it.
var group mode = "group"

// worse returns the tests that pass in the first report but not in the second. It omits tests that
// fail only because of a subtest.
func worse(one, other report) []string {
	var all []string
	for test, o := range one.outcomes {
		if o.fine() && !other.outcomes[test].fine() {
			all = append(all, test)
		}
	}
	return leaves(all)
}

// leaves sorts the tests and returns those that have no subtest in the list.
func leaves(tests []string) []string {
	slices.Sort(tests)
	return slices.DeleteFunc(slices.Clone(tests), func(parent string) bool {
		return slices.ContainsFunc(tests, func(t string) bool { return strings.HasPrefix(t, parent+"/") })
	})
}

// isolate returns the test to run in order to reproduce this one: its name, cut to two levels.
func isolate(test string) string {
	parts := strings.SplitN(test, "/", 3)
	return strings.Join(parts[:min(len(parts), 2)], "/")
}

// only returns the pattern, as for go test, that selects just this test.
func only(test string) string {
	parts := strings.Split(test, "/")
	for i, p := range parts {
		parts[i] = "^" + regexp.QuoteMeta(p) + "$"
	}
	return strings.Join(parts, "/")
}

// each returns the distinct results of fn for the tests, sorted.
func each(tests []string, fn func(string) string) []string {
	set := map[string]bool{}
	for _, t := range tests {
		set[fn(t)] = true
	}
	return slices.Sorted(maps.Keys(set))
}

// A difference is a test that passes with the plain client, but not with Murmuration's.
type difference struct {
	test       string
	output     string // of the test
	anyWrapper bool   // the test also fails with a no-op wrapper, so Murmuration is not the cause
}

const (
	minFailures = 2 // failures that establish a difference
	maxRuns     = 6 // attempts to reproduce an intermittent failure
)

// examine determines whether a test fails because of Murmuration's client or is merely flaky, by
// running it repeatedly in isolation. with is the report of the full run with that client.
func examine(test string, with report, run func(mode) (report, error)) ([]difference, error) {
	failures, output := map[string]int{}, map[string]string{}
	for t, o := range with.outcomes {
		if o == failed && covers(test, t) {
			failures[t]++
		}
	}
	for n := 0; n < maxRuns && len(often(failures)) == 0; n++ {
		p, err := run(plain)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(slices.Collect(maps.Values(p.outcomes)), func(o outcome) bool { return !o.fine() }) {
			return nil, nil // The test also fails with the plain client.
		}
		g, err := run(group)
		if err != nil {
			return nil, err
		}
		for _, t := range worse(p, g) {
			failures[t]++
			output[t] = g.output[t]
		}
	}
	var found []difference
	for _, t := range often(failures) {
		found = append(found, difference{test: t, output: output[t]})
	}
	for n := 0; n < maxRuns && slices.ContainsFunc(found, func(d difference) bool { return !d.anyWrapper }); n++ {
		w, err := run(wrapper)
		if err != nil {
			return nil, err
		}
		for i, d := range found {
			found[i].anyWrapper = d.anyWrapper || !w.outcomes[d.test].fine()
		}
	}
	return found, nil
}

func often(failures map[string]int) []string {
	var tests []string
	for t, n := range failures {
		if n >= minFailures {
			tests = append(tests, t)
		}
	}
	return leaves(tests)
}
