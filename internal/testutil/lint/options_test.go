package lint

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// options are the types that docs/reference.md describes field by field, in the page's order,
// and the constants (folder, then name) whose values a field's comment must state.
var options = []struct {
	name     string
	defaults map[string][]string
}{
	{"failover.Config", map[string][]string{
		"DrainOver": {"failover defaultDrainOver"},
		"Subset":    {"failover defaultSubset"},
	}},
	{"failover.QueueConfig", map[string][]string{
		"MaxWait": {"internal/upstream/waitqueue DefaultMaxOutage", "internal/call DefaultMaxWait"},
	}},
	{"failover.HealthCheck", map[string][]string{
		"Interval": {"failover defaultHealthInterval"},
		"Timeout":  {"failover defaultHealthTimeout"},
	}},
	{"failover.Endpoint", map[string][]string{"Weight": {"failover defaultWeight"}}},
	{"retry.Policy", map[string][]string{
		"MaxAttempts":   {"internal/retry/budget DefaultMaxAttempts", "internal/retry/budget CreditMaxAttempts"},
		"BaseDelay":     {"internal/retry/backoff DefaultBaseDelay", "internal/retry/backoff DefaultMaxDelay"}, // and MaxDelay
		"MaxRetryAfter": {"internal/retry/backoff DefaultMaxRetryAfter"},
	}},
	{"retry.Hedge", map[string][]string{"Delay": {"internal/base/quantile Warmup"}}},
	{"retry.BudgetConfig", map[string][]string{
		"Ratio":    {"internal/retry/budget DefaultRatio"},
		"MaxRatio": {"internal/retry/budget DefaultMaxRatio"},
		"Burst":    {"internal/retry/budget CreditBurst", "internal/retry/budget DefaultBurst", "internal/retry/budget MinClusterBurst", "internal/retry/budget MaxClusterBurst"},
		"Stipend":  {"internal/retry/budget DefaultBaseRate"},
	}},
	{"breaker.Config", map[string][]string{
		"Window":              {"internal/model DefaultBreakerWindow"},
		"MinRequests":         {"internal/model DefaultMinRequests"},
		"FailureRatio":        {"internal/model DefaultFailureRatio"},
		"ConsecutiveFailures": {"internal/model DefaultConsecutiveFailures"},
		"OpenTimeout":         {"internal/model DefaultOpenTimeout"},
	}},
	{"failoverhttp.Transport", map[string][]string{
		"RetryStatus": {"408", "429", "500", "502", "504", "520", "524", "529"},
		"DrainBytes":  {"failover/failoverhttp defaultDrainBytes", "failover/failoverhttp defaultDrainTimeout"}, // and DrainTimeout
	}},
	{"failoverhttp.PerHostConfig", map[string][]string{
		"MaxHosts":    {"failover/failoverhttp defaultMaxHosts"},
		"IdleTimeout": {"failover/failoverhttp defaultIdleTimeout"},
	}},
	{"failovergrpc.Conn", nil},
	{"gossip.Config", map[string][]string{
		"Bind":           {"internal/cluster/network DefaultBind"},
		"JoinTimeout":    {"gossip defaultJoinTimeout"},
		"RejoinInterval": {"gossip defaultRejoinInterval"},
	}},
	{"quota.Config", nil},
	{"lastgood.Config", map[string][]string{"MaxWait": {"retry/lastgood defaultMaxWait"}}},
	{"console.Options", nil},
}

// TestOptionsTable generates the tables of docs/reference.md from the field comments, and
// checks that these state the defaults that the code has.
func TestOptionsTable(t *testing.T) {
	types := publicTypes(t)
	for _, d := range types {
		name := filepath.Base(d.folder) + "." + d.name
		known := slices.ContainsFunc(options, func(o struct {
			name     string
			defaults map[string][]string
		}) bool {
			return o.name == name
		})
		if strings.HasSuffix(d.name, "Config") && !known {
			t.Errorf("the options above lack %s", name)
		}
	}
	var defaults, rest strings.Builder
	for _, o := range options {
		i := slices.IndexFunc(types, func(d declared) bool {
			return filepath.Base(d.folder)+"."+d.name == o.name
		})
		var rows [][2]string // names, and their default
		for _, f := range types[i].spec.Type.(*ast.StructType).Fields.List {
			doc := strings.Join(strings.Fields(f.Doc.Text()), " ")
			var names []string
			for _, id := range f.Names {
				if id.IsExported() {
					names = append(names, "`"+id.Name+"`")
				}
			}
			if len(names) == 0 {
				continue
			}
			for _, from := range o.defaults[f.Names[0].Name] {
				if is := constant(t, from); !regexp.MustCompile(`(^|[^\d.])` + regexp.QuoteMeta(is) + `\b`).MatchString(doc) {
					t.Errorf("the default of %s.%s is %s, and its comment does not say so: %q", o.name, f.Names[0].Name, is, doc)
				}
			}
			if doc == "" { // it shares the comment of the field before it
				rows[len(rows)-1][0] += ", " + names[0]
				continue
			}
			rows = append(rows, [2]string{strings.Join(names, ", "), defaultIn(doc)})
		}
		var others []string
		for _, row := range rows {
			if strings.ContainsAny(row[1], "0123456789") {
				fmt.Fprintf(&defaults, "| `%s.%s | %s |\n", o.name, strings.TrimPrefix(row[0], "`"), row[1])
			} else {
				others = append(others, row[0])
			}
		}
		if len(others) > 0 {
			fmt.Fprintf(&rest, "- [%s](../%s): %s\n", o.name, types[i].folder, strings.Join(others, ", "))
		}
	}
	made(t, "docs/reference.md", "options", "| option | default |\n|---|---|\n"+defaults.String()+
		"\nThe other options are:\n\n"+rest.String())
}

// ofDefault matches the statement of the default in a comment.
var ofDefault = regexp.MustCompile(`(?:The default is|Default:|defaults to|[Zz]ero means|Nil means|Empty means|By default|If it is (?:nil|empty|zero),) (?:that )?(.+?)(?:; |: |, and a negative|, because|, or to|, as far as|\.(?: |$))`)

// ofAdaptiveDefault matches the statement of a default that has several cases, which fill a sentence.
var ofAdaptiveDefault = regexp.MustCompile(`The default is adaptive: (.+?)\.(?: |$)`)

// defaultIn returns the default that a comment on a field names.
func defaultIn(doc string) string {
	if m := ofAdaptiveDefault.FindStringSubmatch(doc); m != nil {
		return m[1]
	}
	var all []string
	for _, m := range ofDefault.FindAllStringSubmatch(doc, -1) {
		if len(all) == 0 || strings.Contains(m[0], "defaults to") {
			all = append(all, m[1])
		}
	}
	return strings.Join(all, ", ")
}

// constant returns the value of a constant, given by its folder and name, as the pages write it. An
// argument without a folder is a literal value.
func constant(t *testing.T, named string) string {
	t.Helper()
	folder, name, ok := strings.Cut(named, " ")
	if !ok {
		return named
	}
	files, err := filepath.Glob(filepath.Join("..", "..", "..", filepath.FromSlash(folder), "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range f.Decls {
			gen, ok := decl.(*ast.GenDecl)
			if !ok || gen.Tok != token.CONST {
				continue
			}
			for _, spec := range gen.Specs {
				s := spec.(*ast.ValueSpec)
				if i := slices.IndexFunc(s.Names, func(id *ast.Ident) bool { return id.Name == name }); i >= 0 && i < len(s.Values) {
					return value(t, named, s.Values[i])
				}
			}
		}
	}
	t.Errorf("there is no constant %s in %s", name, folder)
	return ""
}

// units maps the multipliers in the source to the units that the pages use.
var units = map[string]string{"time.Millisecond": " ms", "time.Second": " s", "time.Minute": " min", "10": " KiB"}

// value writes a number, or a number and its unit, as the pages do.
func value(t *testing.T, named string, e ast.Expr) string {
	t.Helper()
	switch e := e.(type) {
	case *ast.BasicLit:
		if text := strings.Trim(e.Value, `":`); !strings.HasPrefix(text, ".") {
			return text
		}
		return "0" + e.Value
	case *ast.BinaryExpr:
		by := ""
		switch y := e.Y.(type) {
		case *ast.BasicLit:
			by = y.Value
		case *ast.SelectorExpr:
			by = fmt.Sprint(y.X, ".", y.Sel)
		}
		if unit := units[by]; unit != "" {
			return value(t, named, e.X) + unit
		}
	}
	t.Errorf("this test cannot read the value of %s", named)
	return ""
}
