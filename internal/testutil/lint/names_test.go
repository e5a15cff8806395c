package lint

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	quotedName = regexp.MustCompile(`"(murmuration\.[a-z_.]+)"`)
	shownName  = regexp.MustCompile("`(murmuration\\.[a-z_.]+)`")
	logLine    = regexp.MustCompile("(?m)^\\| `((?:gossip|failover): (?:the cluster)?([^`…]+))")
)

// TestNamesAreDocumented checks that docs/reference.md has every metric, span and attribute of
// package otel, and no others.
func TestNamesAreDocumented(t *testing.T) {
	names := func(text string, which *regexp.Regexp) (all []string) {
		for _, m := range which.FindAllStringSubmatch(text, -1) {
			all = append(all, m[1])
		}
		slices.Sort(all)
		return slices.Compact(all)
	}
	page := read(t, "docs/reference.md")
	shown, known := names(page, shownName), names(otelSource(t), quotedName)
	if len(known) < 60 {
		t.Errorf("package otel has %d names only; are they elsewhere?", len(known))
	}
	for _, name := range known {
		// Attributes of metrics are listed in a column, without their prefix.
		column := regexp.MustCompile(`[|,] ` + regexp.QuoteMeta(strings.TrimPrefix(name, "murmuration.")) + `(,| \|)`)
		if !slices.Contains(shown, name) && !column.MatchString(page) && name != "murmuration.previous_attempts" { // baggage
			t.Errorf("docs/reference.md does not have %s", name)
		}
	}
	for _, name := range shown {
		if !slices.Contains(known, name) {
			t.Errorf("docs/reference.md has %s, which package otel does not", name)
		}
	}
}

// TestLogLinesAreDocumented checks that the log lines in docs/reference.md exist. Package monitor assembles some lines
// from a prefix, the deciding party and the decision.
func TestLogLinesAreDocumented(t *testing.T) {
	lines := logLine.FindAllStringSubmatch(read(t, "docs/reference.md"), -1)
	if len(lines) < 10 {
		t.Errorf("docs/reference.md has %d log lines only", len(lines))
	}
	missing := map[string]string{}
	for _, m := range lines {
		missing[m[1]] = m[2]
	}
	sources(t, func(file, text string) {
		if (strings.HasPrefix(file, "gossip/") || strings.HasPrefix(file, "failover/") || strings.HasPrefix(file, "internal/monitor/")) && !strings.HasSuffix(file, "_test.go") {
			for line, what := range missing {
				if strings.Contains(text, `"`+line) || strings.HasPrefix(file, "internal/monitor/") && strings.Contains(text, `"`+what) {
					delete(missing, line)
				}
			}
		}
	})
	for line := range missing {
		t.Errorf("nobody logs %q", line)
	}
}
