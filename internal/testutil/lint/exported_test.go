package lint

import (
	"errors"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	exportedFile   = ".ci/exported.txt"
	exportedHeader = "# The exported names of the public packages. To regenerate: go test ./internal/testutil/lint -update\n"
)

// TestExportedNames checks that .ci/exported.txt lists the API, so that a review sees each new name.
// The members of a type are listed once, in the package that defines it, and not again under an alias. The
// test also checks that go doc shows them all: no public alias or field has an internal type.
func TestExportedNames(t *testing.T) {
	root := filepath.Join("..", "..", "..")
	names := exportedNames(t, root)
	if *update {
		text := exportedHeader + strings.Join(names, "\n") + "\n"
		if err := os.WriteFile(filepath.Join(root, exportedFile), []byte(text), 0o644); err != nil { //nolint:gosec // everybody may read it
			t.Fatal(err)
		}
		return
	}
	_, list, _ := strings.Cut(read(t, exportedFile), "\n")
	listed := strings.Fields(list)
	for _, name := range names {
		if !slices.Contains(listed, name) {
			t.Errorf("%s is exported, but %s does not list it", name, exportedFile)
		}
	}
	for _, name := range listed {
		if !slices.Contains(names, name) {
			t.Errorf("%s is not exported, but %s lists it", name, exportedFile)
		}
	}
	if t.Failed() {
		t.Log("if the change of the API is intended, run go test ./internal/testutil/lint -update")
	}
}

// exportedNames returns the sorted names of the API, such as failover.Config.Retry.
func exportedNames(t *testing.T, root string) []string {
	t.Helper()
	loader := &declarationLoader{t: t, root: root, files: token.NewFileSet(), packages: map[string]*types.Package{}}
	objects := map[string]types.Object{}
	api := apiNames{named: map[*types.TypeName]bool{}}
	for _, folder := range publicFolders(t, root) {
		p := loader.load(folder)
		if p.Name() == "main" {
			continue
		}
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				objects[folder+"."+name] = p.Scope().Lookup(name)
			}
		}
	}
	for _, object := range objects {
		if typeName, isType := object.(*types.TypeName); isType && !typeName.IsAlias() {
			api.named[declarationOf(object.Type())] = true
		}
	}
	for name, object := range objects {
		api.names = append(api.names, name)
		if typeName, isType := object.(*types.TypeName); isType && !typeName.IsAlias() {
			api.addMembers(name, object.Type())
		} else {
			api.addMembersIfUnnamed(name, object.Type())
		}
	}
	for _, name := range api.hidden {
		t.Errorf("%s has an internal type, whose fields and methods go doc does not show", name)
	}
	slices.Sort(api.names)
	return slices.Compact(api.names)
}

// publicFolders returns the folders of the library that have Go files and are not internal.
func publicFolders(t *testing.T, root string) (folders []string) {
	t.Helper()
	excluded := []string{"internal", "testdata", "examples", "benchmarks"}
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == ".":
		case d.IsDir() && (slices.Contains(excluded, d.Name()) || strings.HasPrefix(d.Name(), ".")):
			return fs.SkipDir
		case strings.HasSuffix(name, ".go"):
			folders = append(folders, filepath.ToSlash(filepath.Dir(name)))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(folders)
	return slices.Compact(folders)
}

// apiNames collects the names of the API.
type apiNames struct {
	names  []string
	hidden []string                 // the names that have an internal type
	named  map[*types.TypeName]bool // the types that have a public name
}

// addMembers adds the exported methods and fields of a type, including the promoted ones.
func (a *apiNames) addMembers(name string, of types.Type) {
	receiver := of
	if !types.IsInterface(of) {
		receiver = types.NewPointer(of)
	}
	for method := range types.NewMethodSet(receiver).Methods() {
		if method.Obj().Exported() {
			a.names = append(a.names, name+"."+method.Obj().Name())
		}
	}
	a.addFields(name, of)
}

func (a *apiNames) addFields(name string, of types.Type) {
	s, ok := of.Underlying().(*types.Struct)
	if !ok {
		return
	}
	for field := range s.Fields() {
		if field.Exported() {
			a.names = append(a.names, name+"."+field.Name())
		}
		if field.Embedded() {
			a.addFields(name, elementOf(field.Type()))
		} else if field.Exported() {
			a.addMembersIfUnnamed(name+"."+field.Name(), field.Type())
		}
	}
}

// addMembersIfUnnamed adds the members of a field, variable or constant whose type has no public
// name under which they would be listed.
func (a *apiNames) addMembersIfUnnamed(name string, of types.Type) {
	of = elementOf(of)
	declaration := declarationOf(of)
	if declaration == nil {
		a.addMembers(name, of)
		return
	}
	if a.named[declaration] || declaration.Pkg() == nil { // The type error has no package.
		return
	}
	if isInternal(declaration.Pkg().Path()) {
		a.hidden = append(a.hidden, name)
	}
	a.named[declaration] = true // This ends the recursion if the type refers to itself.
	a.addMembers(name, of)
	a.named[declaration] = false
}

// elementOf returns the type that a pointer, slice, array, map or channel holds, or else the type
// itself.
func elementOf(of types.Type) types.Type {
	if container, ok := types.Unalias(of).(interface{ Elem() types.Type }); ok {
		return elementOf(container.Elem())
	}
	return of
}

// declarationOf returns the declaration of a defined type, or nil for any other type.
func declarationOf(of types.Type) *types.TypeName {
	if named, ok := types.Unalias(of).(*types.Named); ok {
		return named.Obj()
	}
	return nil
}

// A declarationLoader type-checks the declarations of the module's packages, as they are on
// linux/amd64. Unlike typeCheck it loads no other package, so it needs no compiler. The names of the
// module do not depend on those packages, and the resulting type errors are ignored.
type declarationLoader struct {
	t        *testing.T
	root     string
	packages map[string]*types.Package // by folder
	files    *token.FileSet
}

// Import implements types.Importer.
func (l *declarationLoader) Import(path string) (*types.Package, error) {
	folder, ok := strings.CutPrefix(path, module+"/")
	if !ok {
		return nil, errors.New("not in the module")
	}
	return l.load(folder), nil
}

func (l *declarationLoader) load(folder string) *types.Package {
	if p := l.packages[folder]; p != nil {
		return p
	}
	linux := build.Context{GOOS: "linux", GOARCH: "amd64", Compiler: "gc", ReleaseTags: build.Default.ReleaseTags}
	found, err := linux.ImportDir(filepath.Join(l.root, folder), 0)
	if err != nil {
		l.t.Fatal(err)
	}
	var files []*ast.File
	for _, name := range found.GoFiles {
		f, err := parser.ParseFile(l.files, filepath.Join(found.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			l.t.Fatal(err)
		}
		files = append(files, f)
	}
	config := types.Config{Importer: l, IgnoreFuncBodies: true, Error: func(error) {}}
	l.packages[folder], _ = config.Check(module+"/"+folder, l.files, files, nil)
	return l.packages[folder]
}
