package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	inText   = regexp.MustCompile("`((?:[A-Z]+=\\S+ |cd \\S+ && )*(?:go (?:run|test)|bash) [^`]+)`")
	word     = regexp.MustCompile(`&&|[;|]|(?:"[^"]*"|'[^']*'|[^\s"';|&])+`)
	variable = regexp.MustCompile(`^[A-Z]+=`)
	testFunc = regexp.MustCompile(`(?m)^func ((?:Test|Benchmark|Example|Fuzz)\w*)`)
)

// commands returns the commands on a page, each as its words.
func (p page) commands(t *testing.T) (all [][]string) {
	t.Helper()
	blocks, text := p.fences(t)
	var scripts []string
	for _, f := range blocks {
		if f.language == "sh" {
			scripts = append(scripts, strings.ReplaceAll(f.code, "\\\n", " "))
		}
	}
	for _, m := range inText.FindAllStringSubmatch(text, -1) {
		scripts = append(scripts, strings.ReplaceAll(m[1], "\n", " "))
	}
	for _, script := range scripts {
		all = append(all, []string{"cd", "/"}) // Each block starts at the root of the page's module.
		for line := range strings.Lines(script) {
			line, _, _ = strings.Cut(line, " #")
			var command []string
			for _, w := range append(word.FindAllString(line, -1), ";") {
				switch {
				case w == "&&" || w == ";" || w == "|":
					all = append(all, command)
					command = nil
				case len(command) > 0 || !variable.MatchString(w):
					command = append(command, strings.Trim(w, `"'`))
				}
			}
		}
	}
	return slices.DeleteFunc(all, func(c []string) bool { return len(c) < 2 })
}

// TestCommandsExist checks the commands on all pages that run a program or test of this repository:
// it must exist, and a program must have the flags. The module benchmarks also tries the commands
// that print figures, and murmurctl's tests try its commands.
func TestCommandsExist(t *testing.T) {
	checked := 0
	for _, p := range allPages(t) {
		home := "." // The pages of a module run their commands at its root.
		if strings.HasPrefix(p.file, "benchmarks/") {
			home = "benchmarks"
		}
		folder := home
		for _, c := range p.commands(t) {
			switch checked++; {
			case c[0] == "cd" && c[1] == "/":
				folder = home
			case c[0] == "cd":
				folder = path.Join(folder, c[1])
			case c[0] == "go" && c[1] == "run":
				checkRun(t, p.file, folder, c[2:])
			case c[0] == "go" && c[1] == "test":
				checkTest(t, p.file, folder, c[2:])
			case c[0] == "bash":
				read(t, path.Join(folder, c[1]))
			default:
				checked--
			}
		}
	}
	if checked < 60 {
		t.Errorf("only %d commands are found", checked)
	}
}

// checkRun checks the arguments of go run.
func checkRun(t *testing.T, file, folder string, args []string) {
	t.Helper()
	if args[0] == "-C" {
		folder, args = path.Join(folder, args[1]), args[2:]
	}
	if at, ok := strings.CutPrefix(args[0], module+"/"); ok {
		folder, _, _ = strings.Cut(at, "@")
	} else {
		folder = path.Join(folder, args[0])
	}
	flags := flagsOf(t, folder)
	if flags == nil {
		t.Errorf("%s runs %s, which is no program", file, folder)
		return
	}
	for _, a := range args[1:] {
		name, _, _ := strings.Cut(strings.TrimLeft(a, "-"), "=")
		if strings.HasPrefix(a, "-") && !slices.Contains(flags, name) && name != "h" && name != "help" {
			t.Errorf("%s runs %s with -%s, which it does not have; it has %q", file, folder, name, flags)
		}
	}
}

// flagsOf returns the names of the flags that a program defines, or nil if there is no program.
func flagsOf(t *testing.T, folder string) []string {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join("..", "..", "..", filepath.FromSlash(folder), "*.go"))
	var flags []string
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		if f.Name.Name != "main" {
			return nil
		}
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			for _, a := range call.Args[:min(len(call.Args), 2)] { // f.Bool("name", …) or f.BoolVar(&x, "name", …)
				if name, ok := a.(*ast.BasicLit); ok && name.Kind == token.STRING {
					text, _ := strconv.Unquote(name.Value)
					flags = append(flags, text)
					break
				}
			}
			return true
		})
	}
	if len(files) == 0 {
		return nil
	}
	return append(flags, "")
}

// checkTest checks the arguments of go test.
func checkTest(t *testing.T, file, folder string, args []string) {
	t.Helper()
	var names, patterns []string
	for i, a := range args {
		switch {
		case (a == "-run" || a == "-bench") && i+1 < len(args) && args[i+1] != "^$" && args[i+1] != ".":
			patterns = append(patterns, args[i+1])
		case a == "." || strings.HasPrefix(a, "./"):
			at := filepath.Join("..", "..", "..", filepath.FromSlash(folder), strings.TrimSuffix(a, "/..."))
			files, _ := filepath.Glob(filepath.Join(at, "*_test.go"))
			if _, err := os.Stat(at); err != nil || len(files) == 0 && !strings.HasSuffix(a, "/...") {
				t.Errorf("%s tests %s in %s, where there are no tests", file, a, folder)
			}
			for _, f := range files {
				b, err := os.ReadFile(f)
				if err != nil {
					t.Fatal(err)
				}
				for _, m := range testFunc.FindAllStringSubmatch(string(b), -1) {
					names = append(names, m[1])
				}
			}
		}
	}
	for _, pattern := range patterns {
		pattern, _, _ = strings.Cut(strings.ReplaceAll(pattern, `\|`, "|"), "/")
		if !slices.ContainsFunc(names, regexp.MustCompile(pattern).MatchString) {
			t.Errorf("%s runs %q by go test %v, which no test is named like", file, pattern, args)
		}
	}
}
