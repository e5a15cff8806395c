package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A way is how the tests send their calls. They find it in their environment, as SEND_BY.
type way string

const (
	plain   way = "plain"
	wrapper way = "wrapper" // by one that does nothing but call the plain one
)

// group is the way that is tested. The flag -per-host changes it.
var group way = "group"

// worse returns the tests that are all right in the first report and not in the second one. Tests of which a subtest is among
// them are left out, since they fail for its sake.
func worse(one, other report) []string {
	var all []string
	for test, o := range one.outcomes {
		if o.fine() && !other.outcomes[test].fine() {
			all = append(all, test)
		}
	}
	return leaves(all)
}

// leaves returns, in order, the tests of which no subtest is among them.
func leaves(tests []string) []string {
	slices.Sort(tests)
	return slices.DeleteFunc(slices.Clone(tests), func(parent string) bool {
		return slices.ContainsFunc(tests, func(t string) bool { return strings.HasPrefix(t, parent+"/") })
	})
}

// alone returns the test to run by itself to see this one: a test, or one of its own subtests.
func alone(test string) string {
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

// each returns the results of fn for these tests in order, and each once.
func each(tests []string, fn func(string) string) []string {
	set := map[string]bool{}
	for _, t := range tests {
		set[fn(t)] = true
	}
	return slices.Sorted(maps.Keys(set))
}

// A difference is a test that is all right with the plain client, and not with ours.
type difference struct {
	test    string
	said    string // by the test
	anybody bool   // a wrapper that does nothing is no better, so this is not about us
}

const (
	enough = 2 // failures that make a difference
	most   = 6 // runs in which a test that fails only now and then gets as far
)

// examine finds out whether a test fails because of our client, or just now and then, as some do on a busy machine. It runs
// the test by itself until that is clear. with has what the test did with our client among all others, if it ran.
func examine(test string, with report, run func(way) (report, error)) ([]difference, error) {
	failures, said := map[string]int{}, map[string]string{}
	for t, o := range with.outcomes {
		if o == failed && covers(test, t) {
			failures[t]++
		}
	}
	for n := 0; n < most && len(often(failures)) == 0; n++ {
		p, err := run(plain)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(slices.Collect(maps.Values(p.outcomes)), func(o outcome) bool { return !o.fine() }) {
			return nil, nil // this is how it is with the plain client, too
		}
		g, err := run(group)
		if err != nil {
			return nil, err
		}
		for _, t := range worse(p, g) {
			failures[t]++
			said[t] = g.said[t]
		}
	}
	var found []difference
	for _, t := range often(failures) {
		found = append(found, difference{test: t, said: said[t]})
	}
	for n := 0; n < most && slices.ContainsFunc(found, func(d difference) bool { return !d.anybody }); n++ {
		w, err := run(wrapper)
		if err != nil {
			return nil, err
		}
		for i, d := range found {
			found[i].anybody = d.anybody || !w.outcomes[d.test].fine()
		}
	}
	return found, nil
}

func often(failures map[string]int) []string {
	var tests []string
	for t, n := range failures {
		if n >= enough {
			tests = append(tests, t)
		}
	}
	return leaves(tests)
}
