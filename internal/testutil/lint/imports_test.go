// Package lint has the tests that check the repository itself: its import rules, the size of a
// client, and that the documentation matches the code.
package lint

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/murmuration-go/murmuration"

// TestLayers checks the direction of the imports within internal/. The other rules for direct imports
// are those of depguard in .golangci.yml, which would need an entry for each pair of layers.
func TestLayers(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	files := 0
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && strings.HasPrefix(d.Name(), ".") && path != root:
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		files++
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		folder := filepath.ToSlash(filepath.Dir(rel))
		for _, spec := range f.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			checkLayers(t, folder, filepath.ToSlash(rel), imported)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 30 {
		t.Errorf("looked at %d files only; is the root of the module still two folders up?", files)
	}
}

// layers lists the folders of internal/ from the top down. Apart from tests, a folder imports only
// folders that come later in the list.
var layers = []string{"sim", "testutil", "cluster", "quota", "monitor", "call", "upstream", "attempts", "balancer", "retry", "limiter", "model", "base"}

// layerOf returns the index in layers of a folder, or -1 if the folder is in none of them.
func layerOf(folder string) int {
	return slices.IndexFunc(layers, func(l string) bool { return strings.HasPrefix(folder+"/", "internal/"+l+"/") })
}

func checkLayers(t *testing.T, folder, file, imported string) {
	t.Helper()
	from, to := layerOf(folder), layerOf(strings.TrimPrefix(imported, module+"/"))
	if from < 0 && strings.HasPrefix(folder, "internal/") {
		t.Errorf("%s is in none of the layers %v", file, layers)
	}
	if to >= 0 && to < from {
		t.Errorf("%s imports %s, which is in a higher layer", file, imported)
	}
}

// TestImportRulesNameExistingFolders keeps a rule of depguard from being disabled by a move.
func TestImportRulesNameExistingFolders(t *testing.T) {
	folder := regexp.MustCompile(`(?:\$\{config-path\}|` + regexp.QuoteMeta(module) + `)/([\w/]+)`)
	matches := folder.FindAllStringSubmatch(read(t, ".golangci.yml"), -1)
	if len(matches) == 0 {
		t.Error(".golangci.yml names no folders")
	}
	for _, match := range matches {
		if !isFolder(match[1]) {
			t.Errorf(".golangci.yml names %s, which does not exist", match[1])
		}
	}
}

// isFolder reports whether a name is a folder at the top of the module.
func isFolder(name string) bool {
	st, err := os.Stat(filepath.Join("..", "..", "..", name))
	return err == nil && st.IsDir()
}

// TestTopLevel limits the entries at the root of the repository.
func TestTopLevel(t *testing.T) {
	allowed := []string{
		"go.mod", "go.sum", "README.md", "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE", "retry", "breaker", "failover",
		"gossip", "otel", "inspect", "examples", "benchmarks", "docs", "internal",
	}
	entries, err := os.ReadDir("../../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && !slices.Contains(allowed, e.Name()) {
			t.Errorf("%s does not belong at the top level; there are %s, and files that begin with a dot", e.Name(), strings.Join(allowed, ", "))
		}
	}
}
