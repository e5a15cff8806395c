package lint

import (
	"path"
	"regexp"
	"strings"
	"testing"
)

// proof matches a link to a test whose text is the test's name.
var proof = regexp.MustCompile("\\[`(Test\\w+)`\\]\\(([^)]+)\\)")

// TestTrustIsTested checks that each row about permissions names a test, and that the test exists.
func TestTrustIsTested(t *testing.T) {
	const page = "docs/trust.md"
	rows := 0
	for line := range strings.Lines(read(t, page)) {
		if !strings.HasPrefix(line, "| ") || strings.HasSuffix(line, "| test |\n") {
			continue
		}
		rows++
		tests := proof.FindAllStringSubmatch(line, -1)
		if len(tests) == 0 {
			t.Errorf("this row of %s names no test: %s", page, line)
		}
		for _, m := range tests {
			if file := path.Join(path.Dir(page), m[2]); !strings.Contains(read(t, file), "func "+m[1]+"(t *testing.T) {") {
				t.Errorf("%s names %s, which is not in %s", page, m[1], file)
			}
		}
	}
	if rows < 10 {
		t.Errorf("%s has %d rows", page, rows)
	}
}
