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

// routed lists the packages that choose endpoints with package balancer, each with the one file that
// implements its balancer.View.
var routed = map[string]string{"failover": "targets.go", "internal/sim": "view.go"}

// routingInputs are the methods whose results decide where an attempt may go.
var routingInputs = []string{"AcceptsSpillover", "HasCapacity", "InTrouble", "Restricted", "Strained", "Retryable", "OpenFor"}

// TestBalancerDecides checks that package failover and the simulator leave the choice of an endpoint
// to package balancer, so that the two cannot diverge. Only their balancer.View may read its inputs.
func TestBalancerDecides(t *testing.T) {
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
				case !ok || !slices.Contains(routingInputs, s.Sel.Name):
				case filepath.Base(file) == view:
					asked++
				default:
					t.Errorf("%v reads %s; only %s may, to pass it to package balancer", set.Position(s.Pos()), s.Sel.Name, view)
				}
				return true
			})
		}
		if asked < 4 {
			t.Errorf("%s/%s reads only %d routing inputs; does it still implement balancer.View?", folder, view, asked)
		}
	}
}
