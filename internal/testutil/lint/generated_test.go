package lint

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "regenerate .ci/exported.txt, and the tables of docs/reference.md")

// mark precedes generated text on a page, and madeEnd follows it.
const (
	mark    = "<!-- made by go test ./internal/testutil/lint -update: "
	madeEnd = "<!-- made -->"
)

// made checks that a page has the generated text after the mark with this name. With -update it
// writes the text there.
func made(t *testing.T, file, name, text string) {
	t.Helper()
	page := read(t, file)
	before, rest, found := strings.Cut(page, mark+name+" -->\n")
	had, after, ends := strings.Cut(rest, madeEnd)
	switch text = "\n" + text + "\n"; {
	case !found || !ends:
		t.Errorf("%s has no place for %s", file, name)
	case had == text:
	case *update:
		page = before + mark + name + " -->\n" + text + madeEnd + after
		if err := os.WriteFile(filepath.Join("..", "..", "..", filepath.FromSlash(file)), []byte(page), 0o644); err != nil { //nolint:gosec // everybody may read it
			t.Fatal(err)
		}
	default:
		t.Errorf("%s has other %s than the code; go test ./internal/testutil/lint -update writes them anew", file, name)
	}
}
