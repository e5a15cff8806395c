package lint

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/format"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// context declares the names that every Go block on a page may use without declaring them.
const context = `
var (
	ctx      context.Context
	err      error                            // of a call
	addr     string                           // where a server listens
	target   string                           // where a gRPC client calls
	creds    credentials.TransportCredentials // of a gRPC client
	conn     *failovergrpc.Conn
	key      []byte                           // of the gossip
	mux      *http.ServeMux
	client   *http.Client
	req      *http.Request
	cluster  *gossip.Cluster
	payments *failover.Group
	t        *testing.T
)

// find asks a database for the name of something.
func find(ctx context.Context, id int) (string, error) { return "", ctx.Err() }

// insert adds something to a database.
func insert(ctx context.Context, item string) error { return ctx.Err() }
`

// importable are the packages that a block may use without importing them, by their names.
var importable = func() map[string]string {
	all := map[string]string{
		"healthpb":  "google.golang.org/grpc/health/grpc_health_v1",
		"sdkmetric": "go.opentelemetry.io/otel/sdk/metric",
	}
	for _, p := range strings.Fields(`
		cmp context crypto/ed25519 database/sql encoding/json errors fmt io log log/slog net net/http net/http/httptest net/url os slices strconv strings testing testing/synctest time
		golang.org/x/time/rate google.golang.org/grpc google.golang.org/grpc/credentials
		github.com/prometheus/client_golang/prometheus/promhttp github.com/prometheus/otlptranslator go.opentelemetry.io/otel/exporters/prometheus`) {
		all[path.Base(p)] = p
	}
	for _, p := range strings.Fields(`
		breaker failover failover/failovergrpc failover/failoverhttp failover/settings gossip gossip/console gossip/gossiptest inspect otel
		retry retry/lastgood retry/priority retry/quota retry/quota/quotahttp retry/retrygrpc retry/retryhttp`) {
		all[path.Base(p)] = module + "/" + p
	}
	return all
}()

// TestBlocksCompile checks that every Go block in the documentation is formatted and compiles.
//
// A block is a program, a list of declarations with optional imports, or a list of statements. A
// program is compiled with the blocks of package main that follow it and have no main function.
// All other blocks of one page see each other's declarations, and
// the packages and variables above. Values that a block only shows, or declares for the next one,
// need not be used. A page that shows other libraries is compiled in a module that requires them.
func TestBlocksCompile(t *testing.T) {
	testenv.ThoroughOnly(t)
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string][]string{} // by module
	overlay := map[string]string{}    // files that only go build sees
	folder := t.TempDir()
	blocks := 0
	for _, p := range allPages(t) {
		files := []string{goFile(t, context, "", 0)}
		var programs []string
		all, _ := p.fences(t)
		for _, f := range all {
			if f.language != "go" {
				continue
			}
			blocks++
			if formatted, err := format.Source([]byte(f.code)); err != nil || string(formatted) != f.code {
				t.Errorf("%s:%d: gofmt would change this block (%v):\n%s", p.file, f.line, err, formatted)
			}
			if rest, ok := strings.CutPrefix(f.code, "package main\n"); ok {
				programs = append(programs, fmt.Sprintf("package main\n//line %s:%d\n%s", filepath.Join(root, p.file), f.line+1, rest))
				continue
			}
			files = append(files, goFile(t, f.code, filepath.Join(root, p.file), f.line))
		}
		if len(files)+len(programs) == 1 {
			continue
		}
		home, text := root, strings.Join(slices.Concat(files, programs), "")
		if strings.Contains(text, "promhttp") || strings.Contains(text, `"go.opentelemetry.io/contrib/`) {
			home = filepath.Join(root, "examples/observe")
		}
		name := strings.TrimSuffix(strings.ToLower(path.Base(p.file)), ".md")
		add := func(text, dir, file string) {
			is := filepath.Join(folder, fmt.Sprintf("%d.go", len(overlay)))
			if err := os.WriteFile(is, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			overlay[filepath.Join(home, "pages", dir, file)] = is
			if all := packages[home]; !slices.Contains(all, "./pages/"+dir) {
				packages[home] = append(all, "./pages/"+dir)
			}
		}
		for i, text := range files {
			add(text, name, fmt.Sprintf("block%d.go", i))
		}
		program := 0
		for i, text := range programs {
			if strings.Contains(text, "\nfunc main() {") {
				program = i
			}
			add(text, fmt.Sprintf("%s/program%d", name, program), fmt.Sprintf("file%d.go", i))
		}
	}
	if blocks < 20 {
		t.Errorf("only %d blocks of Go are found", blocks)
	}
	list, err := json.Marshal(map[string]any{"Replace": overlay})
	if err != nil {
		t.Fatal(err)
	}
	replace := filepath.Join(folder, "overlay.json")
	if err := os.WriteFile(replace, list, 0o600); err != nil {
		t.Fatal(err)
	}
	for home, names := range packages {
		t.Run(filepath.Base(home), func(t *testing.T) {
			if home != root {
				testenv.SlowOnly(t, "builds other libraries")
			}
			const quickly = "-gcflags=-N -l -dwarf=false" // applies only to the blocks, which never run
			build := exec.CommandContext(t.Context(), "go", append([]string{"build", quickly, "-overlay", replace}, names...)...)
			build.Dir = home
			if out, err := build.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, strings.ReplaceAll(string(out), root+string(filepath.Separator), ""))
			}
		})
	}
}

// goFile turns a Go block that is not a program into a source file. The block begins at the given
// line of a page.
func goFile(t *testing.T, code, file string, line int) string {
	t.Helper()
	set := token.NewFileSet()
	before, after := "", ""
	f, err := parser.ParseFile(set, "", "package page;"+code, 0)
	if err != nil { // These are not declarations, so they must be statements.
		before = "func _() {\n"
		if f, err = parser.ParseFile(set, "", "package page;"+before+code+"}", 0); err != nil {
			t.Errorf("%s:%d: %v", file, line, err)
			return ""
		}
		body := f.Decls[0].(*ast.FuncDecl).Body.List
		code = shown(set, body, code, len("package page;"+before))
		before, after = "func _() "+results(body)+"{\n", uses(body)+"}\n"
	}
	var imports strings.Builder
	var known []string
	for _, i := range f.Imports { // A block may have its own imports, so that it can be pasted.
		known = append(known, path.Base(strings.Trim(i.Path.Value, `"`)))
	}
	for _, id := range f.Unresolved {
		if p := importable[id.Name]; p != "" && !slices.Contains(known, id.Name) {
			known = append(known, id.Name)
			fmt.Fprintf(&imports, "import %s %q\n", id.Name, p)
		}
	}
	if file != "" {
		before += fmt.Sprintf("//line %s:%d\n", file, line)
	}
	return "package page\n" + imports.String() + before + code + after
}

// shown returns the code with an assignment to _ before each value that it only shows.
func shown(set *token.FileSet, body []ast.Stmt, code string, offset int) string {
	for _, s := range slices.Backward(body) {
		if e, ok := s.(*ast.ExprStmt); ok {
			if _, ok := e.X.(*ast.CompositeLit); ok {
				at := set.Position(e.Pos()).Offset - offset
				code = code[:at] + "_ = " + code[at:]
			}
		}
	}
	return code
}

// results returns the result list of a function with these statements, based on what they return.
func results(body []ast.Stmt) string {
	most := 0
	for _, s := range body {
		ast.Inspect(s, func(n ast.Node) bool {
			if r, ok := n.(*ast.ReturnStmt); ok {
				most = max(most, len(r.Results))
			}
			_, inner := n.(*ast.FuncLit)
			return !inner
		})
	}
	return []string{"", "any ", "(any, error) "}[most]
}

// uses returns statements that use what the statements of a block declare.
func uses(body []ast.Stmt) string {
	var all strings.Builder
	for _, s := range body {
		if _, ok := s.(*ast.ReturnStmt); ok {
			return "" // nothing runs after it
		}
		if a, ok := s.(*ast.AssignStmt); ok && a.Tok == token.DEFINE {
			for _, e := range a.Lhs {
				if id := e.(*ast.Ident); id.Name != "_" {
					fmt.Fprintf(&all, "_ = %s\n", id.Name)
				}
			}
		}
	}
	return all.String()
}
