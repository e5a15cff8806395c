package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// declared is a type of the module as its source declares it.
type declared struct {
	folder, name string
	spec         *ast.TypeSpec
}

func isInternal(folder string) bool {
	return slices.Contains(strings.Split(folder, "/"), "internal")
}

// publicTypes returns the exported types of the public packages.
func publicTypes(t *testing.T) (all []declared) {
	t.Helper()
	root := filepath.Join("..", "..", "..")
	for _, folder := range publicFolders(t, root) {
		paths, err := filepath.Glob(filepath.Join(root, folder, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range slices.DeleteFunc(paths, func(path string) bool { return strings.HasSuffix(path, "_test.go") }) {
			f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			for node := range ast.Preorder(f) {
				if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.IsExported() {
					all = append(all, declared{folder, spec.Name.Name, spec})
				}
			}
		}
	}
	return all
}
