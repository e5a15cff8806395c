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

// routed are the packages that send calls by package route, each with the one file that tells
// it what is known of endpoints.
var routed = map[string]string{"failover": "targets.go", "internal/sim": "view.go"}

// telling are the methods by which a breaker, or what it knows of an endpoint, tells where calls may go.
var telling = []string{"Takes", "HasRoom", "InTrouble", "Strained", "Retryable", "OpenFor"}

// TestRouteDecides: package failover and the simulator leave it to package route where an
// attempt goes, so that one cannot come to differ from the other. They do not even ask what
// that depends on, but in the file that implements a balancer.View.
func TestRouteDecides(t *testing.T) {
	for folder, view := range routed {
		files, err := filepath.Glob(filepath.Join("..", "..", "..", folder, "*.go"))
		if err != nil || len(files) == 0 {
			t.Fatalf("no files in %s: %v", folder, err)
		}
		asked := 0
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			set := token.NewFileSet()
			f, err := parser.ParseFile(set, file, nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(f, func(n ast.Node) bool {
				s, ok := n.(*ast.SelectorExpr)
				switch {
				case !ok || !slices.Contains(telling, s.Sel.Name):
				case filepath.Base(file) == view:
					asked++
				default:
					t.Errorf("%v asks for %s; let package route decide, to which %s tells it", set.Position(s.Pos()), s.Sel.Name, view)
				}
				return true
			})
		}
		if asked < 4 {
			t.Errorf("%s/%s tells package route %d things; is it still where a route.View is made?", folder, view, asked)
		}
	}
}
