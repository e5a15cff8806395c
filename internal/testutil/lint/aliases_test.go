package lint

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// declared is a type of the module as its source declares it.
type declared struct {
	folder, name string
	file         *ast.File
	spec         *ast.TypeSpec
	doc          *ast.CommentGroup
}

// TestHiddenFields checks the comments of public types that alias or embed an internal type, which
// they do because packages that may not import each other share them. go doc shows no fields of
// such types, so the comment must list them in an indented block, exactly as declared but without
// tags. If a type has two public names, one lists the fields and the other refers to it.
func TestHiddenFields(t *testing.T) {
	types := allTypes(t)
	found := 0
	for _, public := range types {
		if isInternal(public.folder) || !public.spec.Name.IsExported() {
			continue
		}
		for _, x := range hidden(public) {
			folder, name := x[0], x[1]
			i := slices.IndexFunc(types, func(d declared) bool { return d.folder == folder && d.name == name })
			if i < 0 {
				t.Errorf("%s.%s is of a type %s in %s, which is not there", public.folder, public.name, name, folder)
				continue
			}
			want := fields(t, types, types[i], public.folder)
			if want == "" {
				continue // The type has no exported fields.
			}
			found++
			if other := fieldsAt.FindStringSubmatch(comment(public.doc)); other != nil {
				if !slices.ContainsFunc(types, func(d declared) bool {
					return d.folder+"."+d.name == other[1] && slices.Contains(hidden(d), x) && !fieldsAt.MatchString(comment(d.doc))
				}) {
					t.Errorf("the comment on %s in %s leads to %s, which does not have its fields", public.name, public.folder, other[1])
				}
			} else if !strings.Contains(comment(public.doc), want) {
				t.Errorf("the comment on %s in %s hides the fields of %s; it should have these lines:\n%s", public.name, public.folder, name, want)
			}
		}
	}
	if found < 8 {
		t.Errorf("only %d types have hidden fields; does this test still find them?", found)
	}
}

var fieldsAt = regexp.MustCompile(`See ([\w/]+\.\w+) for its fields`)

func isInternal(folder string) bool {
	return slices.Contains(strings.Split(folder, "/"), "internal")
}

// allTypes parses the module, without its examples and benchmarks.
func allTypes(t *testing.T) (all []declared) {
	t.Helper()
	root := filepath.Join("..", "..", "..")
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(root, path)
		switch {
		case err != nil:
			return err
		case d.IsDir() && (rel == "examples" || rel == "benchmarks" || strings.HasPrefix(rel, ".") && rel != "."):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments)
		if err != nil {
			return err
		}
		for _, decl := range f.Decls {
			gen, ok := decl.(*ast.GenDecl)
			if !ok {
				continue
			}
			for _, spec := range gen.Specs {
				if s, ok := spec.(*ast.TypeSpec); ok {
					doc := s.Doc
					if doc == nil {
						doc = gen.Doc
					}
					all = append(all, declared{filepath.ToSlash(filepath.Dir(rel)), s.Name.Name, f, s, doc})
				}
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// hidden returns the folder and name of each internal type of the module that d aliases or embeds.
func hidden(d declared) (all [][2]string) {
	look := func(e ast.Expr) {
		if s, ok := e.(*ast.SelectorExpr); ok {
			if folder, ok := imported(d.file, s); ok && isInternal(folder) {
				all = append(all, [2]string{folder, s.Sel.Name})
			}
		}
	}
	if d.spec.Assign.IsValid() {
		look(d.spec.Type)
	}
	if s, ok := d.spec.Type.(*ast.StructType); ok {
		for _, f := range s.Fields.List {
			if len(f.Names) == 0 {
				look(f.Type)
			}
		}
	}
	return all
}

// imported returns the folder of the module from which a name is imported.
func imported(f *ast.File, s *ast.SelectorExpr) (folder string, ok bool) {
	pkg, _ := s.X.(*ast.Ident)
	for _, spec := range f.Imports {
		path, _ := strconv.Unquote(spec.Path.Value)
		if folder, ours := strings.CutPrefix(path, module+"/"); ours && pkg != nil && filepath.Base(path) == pkg.Name {
			return folder, true
		}
	}
	return "", false
}

// fields returns the lines of a struct's exported fields, as code in the folder reader would write
// them.
func fields(t *testing.T, types []declared, d declared, reader string) string {
	t.Helper()
	s, ok := d.spec.Type.(*ast.StructType)
	if !ok {
		return ""
	}
	src := bytes.NewBufferString("package p\n\ntype x struct {\n")
	for _, f := range s.Fields.List {
		for _, name := range f.Names {
			if !name.IsExported() {
				continue
			}
			if f.Doc != nil {
				fmt.Fprintln(src, "//"+strings.ReplaceAll(strings.TrimSuffix(comment(f.Doc), "\n"), "\n", "\n//"))
			}
			fmt.Fprint(src, name.Name, " ", text(t, types, d.folder, reader, f.Type))
			if f.Comment != nil {
				fmt.Fprint(src, " //", strings.TrimSuffix(comment(f.Comment), "\n"))
			}
			fmt.Fprintln(src)
		}
	}
	formatted, err := format.Source(append(src.Bytes(), "}\n"...))
	if err != nil {
		t.Fatalf("%s.%s: %v", d.folder, d.name, err)
	}
	_, lines, _ := strings.Cut(string(formatted), "{\n")
	return strings.TrimSuffix(lines, "}\n")
}

// text formats a type of the folder home under its public name: the one in the reader's own
// package, or else in the first package that has one.
func text(t *testing.T, types []declared, home, reader string, e ast.Expr) string {
	t.Helper()
	switch e := e.(type) {
	case *ast.StarExpr:
		return "*" + text(t, types, home, reader, e.X)
	case *ast.ArrayType:
		return "[]" + text(t, types, home, reader, e.Elt)
	case *ast.FuncType: // with at most one result
		var params []string
		for _, p := range e.Params.List {
			if len(p.Names) == 0 {
				params = append(params, text(t, types, home, reader, p.Type))
			}
			for _, name := range p.Names {
				params = append(params, name.Name+" "+text(t, types, home, reader, p.Type))
			}
		}
		signature := "func(" + strings.Join(params, ", ") + ")"
		if e.Results != nil {
			signature += " " + text(t, types, home, reader, e.Results.List[0].Type)
		}
		return signature
	case *ast.SelectorExpr:
		pkg := e.X.(*ast.Ident).Name
		for _, d := range types {
			if isInternal(d.folder) && filepath.Base(d.folder) == pkg && d.name == e.Sel.Name {
				return text(t, types, d.folder, reader, e.Sel)
			}
		}
		return pkg + "." + e.Sel.Name
	case *ast.Ident:
		if !e.IsExported() {
			return e.Name
		}
		public := ""
		for _, d := range types {
			if isInternal(d.folder) || !d.spec.Assign.IsValid() || !slices.Contains(hidden(d), [2]string{home, e.Name}) {
				continue
			}
			if d.folder == reader {
				return d.name
			}
			if public == "" {
				public = filepath.Base(strings.TrimSuffix(d.folder, "/membership")) + "." + d.name // Programs use its types through package gossip.
			}
		}
		if public != "" {
			return public
		}
	}
	t.Fatalf("a field is of type %v of %s, which has no public name", e, home)
	return ""
}

// comment returns the text after the slashes of each line.
func comment(g *ast.CommentGroup) string {
	var b strings.Builder
	if g != nil {
		for _, c := range g.List {
			b.WriteString(strings.TrimPrefix(c.Text, "//") + "\n")
		}
	}
	return b.String()
}
