package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
)

// edit replaces text that must occur exactly once in a source file.
type edit struct{ file, old, new string }

// build builds the replica program and murmurctl with a source tree of the library and the given
// edits. It does not modify the tree.
func build(t *testing.T, name, tree string, edits []edit) built {
	t.Helper()
	dir := t.TempDir()
	replace, err := apply(edits, tree, dir)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	if err := program.Build(t.Context(), absolute(t, "../.."), tree, dir, replace, "./gossip/console/murmurctl"); err != nil {
		t.Fatalf("a program for the released commit does not build with %s: %v", name, err)
	}
	return built{name, filepath.Join(dir, "replica"), filepath.Join(dir, "murmurctl")}
}

// apply writes the edited files to a folder, and returns a map from the tree's files to their
// replacements. Edits of the same file are applied in order.
func apply(edits []edit, tree, to string) (map[string]string, error) {
	replace := map[string]string{}
	for i, e := range edits {
		original := filepath.Join(tree, filepath.FromSlash(e.file))
		edited, again := replace[original]
		from := edited
		if !again {
			from, edited = original, filepath.Join(to, fmt.Sprintf("edited%d.go", i))
		}
		text, err := os.ReadFile(from)
		if err != nil {
			return nil, fmt.Errorf("edit %d: %w", i+1, err)
		}
		if n := strings.Count(string(text), e.old); n != 1 {
			return nil, fmt.Errorf("edit %d: %s has this text %d times, and must have it once; adapt the edit to the source:\n%s", i+1, e.file, n, e.old)
		}
		if err := os.WriteFile(edited, []byte(strings.Replace(string(text), e.old, e.new, 1)), 0o600); err != nil {
			return nil, err
		}
		replace[original] = edited
	}
	return replace, nil
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	abs, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return abs
}

func TestEdits(t *testing.T) {
	tree, to := t.TempDir(), t.TempDir()
	file := filepath.Join(tree, "a.go")
	if err := os.WriteFile(file, []byte("one two two"), 0o600); err != nil {
		t.Fatal(err)
	}
	replace, err := apply([]edit{{"a.go", "one", "three"}, {"a.go", "three two", "four"}}, tree, to)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := os.ReadFile(replace[file]); err != nil || string(text) != "four two" {
		t.Errorf("%q, %v", text, err)
	}
	for what, e := range map[string]edit{"0 times": {"a.go", "five", ""}, "2 times": {"a.go", "two", ""}, "b.go": {"b.go", "", ""}} {
		if _, err := apply([]edit{e}, tree, to); err == nil || !strings.Contains(err.Error(), what) {
			t.Errorf("%+v: %v", e, err)
		}
	}
}
