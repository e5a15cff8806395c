package lint

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// maxShippedLines limits the code that users link and maintainers inherit. A change that needs more
// lines must delete others first.
const maxShippedLines = 108_461

// TestShippedLines counts the lines, without tests, of the public packages, of murmurctl, and of all
// packages of this module that they import. It counts the files of all platforms.
func TestShippedLines(t *testing.T) {
	roots := slices.DeleteFunc(goList(t, "{{.ImportPath}}", module+"/..."), func(path string) bool {
		return strings.Contains(path, "/internal/") || strings.Contains(path, "/examples/")
	})
	dirs := goList(t, `{{if and .Module .Module.Main}}{{.Dir}}{{end}}`, append([]string{"-deps"}, roots...)...)
	var files, lines int
	for _, dir := range dirs {
		names, err := filepath.Glob(filepath.Join(dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			source, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			files++
			lines += bytes.Count(source, []byte("\n"))
		}
	}
	t.Logf("%d packages with %d files and %d lines ship", len(dirs), files, lines)
	if lines > maxShippedLines {
		t.Errorf("%d lines ship, and the limit is %d; delete the code that the change replaces", lines, maxShippedLines)
	}
}

// goList returns the lines that go list prints in a format, without the empty ones.
func goList(t *testing.T, format string, args ...string) []string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), "go", append([]string{"list", "-f", format}, args...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
}
