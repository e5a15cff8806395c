package lint

import (
	"regexp"
	"strings"
	"testing"
)

// TestPackageCommentsBeginWithEntryPoints checks that the first paragraph of each public package's
// comment links the three or four names that most users need.
func TestPackageCommentsBeginWithEntryPoints(t *testing.T) {
	public := regexp.MustCompile(`^(retry|breaker|failover|gossip|otel)/`)
	opening, link := regexp.MustCompile(`^// Package .*\n(// .*\n)*`), regexp.MustCompile(`\[[\w.]+\]`)
	found := 0
	sources(t, func(file, text string) {
		paragraph := opening.FindString(text)
		if paragraph == "" || !public.MatchString(file) || isInternal(file) || strings.HasSuffix(file, "_test.go") {
			return
		}
		found++
		if names := link.FindAllString(paragraph, -1); len(names) < 3 || len(names) > 4 {
			t.Errorf("the first paragraph of %s links %v, want three or four names", file, names)
		}
	})
	if found < 16 {
		t.Errorf("only %d public packages have a comment; does this test still find them?", found)
	}
}
