package main

import (
	"slices"
	"strings"
	"testing"
)

func TestResult(t *testing.T) {
	r := newResult("some", []known{
		{"some", "on purpose", []string{"TestKnown", "TestMended", "TestRenamed"}},
		{"other", "for its own reasons", []string{"TestOther"}},
	})
	ran := outcomes(map[string]outcome{"TestKnown": passed, "TestKnown/h1": passed, "TestMended": passed, "TestOther": passed})
	if got, want := r.expected(ran), []string{"TestKnown", "TestMended"}; !slices.Equal(got, want) {
		t.Errorf("expects %q, want %q", got, want)
	}
	r.add([]difference{{test: "TestKnown/h1"}, {test: "TestNew", output: "    x_test.go:7: oh\n"}, {test: "TestAny", anyWrapper: true}})
	if got, want := r.gone, []string{"TestMended", "TestRenamed"}; !slices.Equal(got, want) {
		t.Errorf("gone are %q, want %q", got, want)
	}
	if r.unexpected() != 3 {
		t.Errorf("%d are not as documented, want 3", r.unexpected())
	}
	for _, want := range []string{"NEW   TestNew\n        x_test.go:7: oh\n", "GONE  TestMended", "known TestKnown\n        on purpose", "any   TestAny"} {
		if !strings.Contains(r.String(), want) {
			t.Errorf("%q is not in\n%s", want, r)
		}
	}
}

func TestComplaint(t *testing.T) {
	for output, want := range map[string]string{
		"=== RUN   TestX\n    x_test.go:3: first\n    x_test.go:4: second,\n        and more\n--- FAIL: TestX (0.00s)\n": "x_test.go:4: second, and more",
		"    x_test.go:3: first\npanic: oh no\n\ngoroutine 7 [running]:\n":                                               "oh no",
		"=== RUN   TestX\n": "did not end, or said nothing",
	} {
		if got := complaint(output); got != want {
			t.Errorf("complaint(%q) = %q", output, got)
		}
	}
}

// Documented differences have reasons, and belong to a suite.
func TestDocumented(t *testing.T) {
	for _, k := range documented {
		if k.why == "" || len(k.tests) == 0 || !slices.ContainsFunc(suites, func(s suite) bool { return s.name == k.suite }) {
			t.Errorf("%+v", k)
		}
	}
}
