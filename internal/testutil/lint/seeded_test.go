package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	// mayBeUnseeded matches the seeding mechanism, its clock, and programs that are written as a
	// user's would be.
	mayBeUnseeded = regexp.MustCompile(`^(internal/(base/(random|clock)|testutil/virtualtime)|benchmarks|examples)$`)
	// ownGenerator matches the names in math/rand that do not use its global source.
	ownGenerator = regexp.MustCompile(`^(New.*|Rand|Source|PCG|ChaCha8|Zipf)$`)
)

// TestRandomnessIsSeeded checks that neither the library nor its tests bypass the seed of a test.
func TestRandomnessIsSeeded(t *testing.T) {
	err := fs.WalkDir(os.DirFS("../../.."), ".", func(name string, _ fs.DirEntry, err error) error {
		if mayBeUnseeded.MatchString(name) {
			return fs.SkipDir
		}
		if err == nil && strings.HasSuffix(name, ".go") {
			for _, use := range unseededUses(t, name, read(t, name)) {
				t.Error(use)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// unseededUses returns a message for each use of synctest.Test or the global source of math/rand.
func unseededUses(t *testing.T, name, source string) (uses []string) {
	t.Helper()
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	imports := map[string]string{}
	for _, spec := range file.Imports {
		imported := strings.TrimSuffix(strings.Trim(spec.Path.Value, `"`), "/v2")
		if spec.Name != nil {
			imports[spec.Name.Name] = imported
		} else {
			imports[path.Base(imported)] = imported
		}
	}
	for node := range ast.Preorder(file) {
		use, ok := node.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		switch from, ok := use.X.(*ast.Ident); {
		case !ok:
		case imports[from.Name] == "math/rand" && !ownGenerator.MatchString(use.Sel.Name):
			uses = append(uses, set.Position(use.Pos()).String()+": a test cannot seed this; use internal/base/random")
		case imports[from.Name] == "testing/synctest" && use.Sel.Name == "Test":
			uses = append(uses, set.Position(use.Pos()).String()+": this sets no seed; use Test of internal/testutil/virtualtime")
		}
	}
	return uses
}

func TestUnseededUses(t *testing.T) {
	for source, want := range map[string]int{
		`import "math/rand/v2"; var _ = rand.Float64`:                        1,
		`import old "math/rand"; var _ = old.Intn(2)`:                        1,
		`import "math/rand/v2"; var _ = rand.NewPCG(1, 2).Uint64()`:          0,
		`import "crypto/rand"; var _ = rand.Text()`:                          0,
		`import "testing/synctest"; var _, _ = synctest.Test, synctest.Wait`: 1,
	} {
		if got := unseededUses(t, "p.go", "package p; "+source); len(got) != want {
			t.Errorf("%s: got %q, want %d uses", source, got, want)
		}
	}
}
