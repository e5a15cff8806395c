package lint

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestDeprecatedNamesAreUnused checks that only tests and files named deprecated.go use the module's
// deprecated names, and that those files declare all of them except fields. staticcheck, which covers
// the other modules, reports neither a use within a package nor a call through an interface.
func TestDeprecatedNamesAreUnused(t *testing.T) {
	testenv.ThoroughOnly(t)
	set, files, info := typeCheck(t)
	exempt := func(n ast.Node) bool { return filepath.Base(set.Position(n.Pos()).Filename) == "deprecated.go" }
	deprecated := map[string][]types.Object{}
	for _, name := range deprecatedNames(files) {
		deprecated[name.Name] = append(deprecated[name.Name], info.Defs[name])
		if v, ok := info.Defs[name].(*types.Var); !exempt(name) && !(ok && v.IsField()) {
			t.Errorf("%v: move %s to deprecated.go", set.Position(name.Pos()), name)
		}
	}
	if len(deprecated) < 30 {
		t.Errorf("only %d names are deprecated; does this test still find them?", len(deprecated))
	}
	for use, used := range info.Uses {
		for _, old := range deprecated[use.Name] {
			if !exempt(use) && (used.Pos() == old.Pos() || mayDispatch(used, old)) {
				t.Errorf("%v uses the deprecated %v", set.Position(use.Pos()), old)
			}
		}
	}
}

// mayDispatch reports whether from is a method of an interface that the receiver of to implements.
func mayDispatch(from, to types.Object) bool {
	receiver := func(o types.Object) types.Type {
		if f, ok := o.(*types.Func); ok && f.Signature().Recv() != nil {
			return f.Signature().Recv().Type()
		}
		return nil
	}
	abstract, concrete := receiver(from), receiver(to)
	return abstract != nil && concrete != nil && types.IsInterface(abstract) &&
		(types.AssignableTo(concrete, abstract) || types.AssignableTo(types.NewPointer(concrete), abstract))
}

// deprecatedNames returns the names whose comment, or that of their group, deprecates them.
func deprecatedNames(files []*ast.File) (all []*ast.Ident) {
	add := func(doc string, names ...*ast.Ident) {
		if strings.Contains("\n"+doc, "\nDeprecated:") {
			all = append(all, names...)
		}
	}
	for _, f := range files {
		group := ""
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.GenDecl:
				group = n.Doc.Text()
			case *ast.TypeSpec:
				add(group+n.Doc.Text(), n.Name)
			case *ast.ValueSpec:
				add(group+n.Doc.Text(), n.Names...)
			case *ast.FuncDecl:
				add(n.Doc.Text(), n.Name)
			case *ast.Field:
				add(n.Doc.Text(), n.Names...)
			}
		}
	}
	return all
}

type importerFunc func(path string) (*types.Package, error)

func (f importerFunc) Import(path string) (*types.Package, error) { return f(path) }

// typeCheck parses and checks the module without its tests. It avoids go/packages, which would add
// x/tools to the module graph of every user.
func typeCheck(t *testing.T) (set *token.FileSet, all []*ast.File, info *types.Info) {
	t.Helper()
	var ours []listedPackage      // each after those that it imports
	others := []string{"-export"} // only these need to be compiled
	for _, p := range listPackages(t, "-deps", "./...") {
		if strings.HasPrefix(p.ImportPath, module+"/") {
			ours = append(ours, p)
		} else {
			others = append(others, p.ImportPath)
		}
	}
	set = token.NewFileSet()
	info = &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	exports, checked := map[string]string{}, map[string]*types.Package{}
	for _, p := range listPackages(t, others...) {
		exports[p.ImportPath] = p.Export
	}
	compiled := importer.ForCompiler(set, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })
	config := types.Config{Importer: importerFunc(func(path string) (*types.Package, error) {
		if p := checked[path]; p != nil {
			return p, nil
		}
		return compiled.Import(path)
	})}
	for _, p := range ours {
		var err error
		files := make([]*ast.File, len(p.GoFiles))
		for i, name := range p.GoFiles {
			if files[i], err = parser.ParseFile(set, filepath.Join(p.Dir, name), nil, parser.ParseComments); err != nil {
				t.Fatal(err)
			}
		}
		if checked[p.ImportPath], err = config.Check(p.ImportPath, set, files, info); err != nil {
			t.Fatal(err)
		}
		all = append(all, files...)
	}
	return set, all, info
}

type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

func listPackages(t *testing.T, args ...string) (all []listedPackage) {
	t.Helper()
	list := exec.Command("go", append([]string{"list", "-json=ImportPath,Dir,GoFiles,Export"}, args...)...)
	list.Dir, list.Stderr = "../../..", t.Output()
	out, err := list.Output()
	if err != nil {
		t.Fatal(err)
	}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p listedPackage
		if err := packages.Decode(&p); err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
	return all
}
