package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A result holds the findings for a suite.
type result struct {
	tests      int          // that ran
	new        []difference // undocumented, and specific to Murmuration
	anyWrapper []difference
	seen       map[string]difference // by the documented test
	gone       []string              // documented tests without a difference

	known []known
}

func newResult(suite string, documented []known) *result {
	r := &result{seen: map[string]difference{}}
	for _, k := range documented {
		if k.suite == suite {
			r.known = append(r.known, k)
			r.gone = append(r.gone, k.tests...)
		}
	}
	return r
}

// expected returns the documented tests that are in a report.
func (r *result) expected(in report) []string {
	var tests []string
	for _, k := range r.known {
		for _, t := range k.tests {
			if in.outcomes[t] != "" {
				tests = append(tests, t)
			}
		}
	}
	return tests
}

func (r *result) add(found []difference) {
	for _, d := range found {
		switch known := r.documents(d.test); {
		case known != "":
			r.seen[known] = d
			r.gone = slices.DeleteFunc(r.gone, func(t string) bool { return t == known })
		case d.anyWrapper:
			r.anyWrapper = append(r.anyWrapper, d)
		default:
			r.new = append(r.new, d)
		}
	}
}

func (r *result) documents(test string) string {
	for _, k := range r.known {
		for _, t := range k.tests {
			if covers(t, test) {
				return t
			}
		}
	}
	return ""
}

// unexpected returns the number of differences that are not as documented.
func (r *result) unexpected() int { return len(r.new) + len(r.gone) }

func (r *result) String() string {
	var b strings.Builder
	for _, d := range r.new {
		fmt.Fprintf(&b, "  NEW   %s\n        %s\n", d.test, complaint(d.output))
	}
	for _, t := range r.gone {
		fmt.Fprintf(&b, "  GONE  %s\n        is documented, and is no different any more\n", t)
	}
	for _, k := range r.known {
		var tests []string
		for _, t := range k.tests {
			if _, ok := r.seen[t]; ok {
				tests = append(tests, t)
			}
		}
		if len(tests) > 0 {
			fmt.Fprintf(&b, "  known %s\n        %s\n", strings.Join(tests, ", "), k.why)
		}
	}
	for _, d := range r.anyWrapper {
		fmt.Fprintf(&b, "  any   %s\n        fails with every wrapper of the plain client\n", d.test)
	}
	return b.String()
}

var places = regexp.MustCompile(`(?m)^ *([\w.]+\.go:\d+: .*(?:\n {8,}.*)*)`)

// complaint returns a test's panic message, or else its last error with the source position.
func complaint(output string) string {
	_, panicked, _ := strings.Cut(output, "panic: ")
	text, _, _ := strings.Cut(panicked, "\n")
	if all := places.FindAllStringSubmatch(output, -1); panicked == "" && all != nil {
		text = strings.Join(strings.Fields(all[len(all)-1][1]), " ")
	}
	if text == "" {
		return "did not end, or said nothing"
	}
	if len(text) > 400 {
		text = text[:400] + "..."
	}
	return text
}
