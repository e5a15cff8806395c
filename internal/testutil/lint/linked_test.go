package lint

import (
	"go/scanner"
	"go/token"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var linkedRow = regexp.MustCompile("(?m)^\\| `([a-z/`, ]+)` \\| at most ([0-9,]+) \\|$")

// TestLinkedLines limits the lines of code that a program links from this module for each import.
// The limits are in a table in benchmarks/README.md. Because that table is also documentation, each
// limit must be the actual count rounded up to a multiple of 100.
func TestLinkedLines(t *testing.T) {
	page := read(t, "benchmarks/README.md")
	_, table, found := strings.Cut(page, "## What a program links\n")
	rows := linkedRow.FindAllStringSubmatch(table, -1)
	if !found || len(rows) < 5 {
		t.Fatalf("benchmarks/README.md has %d packages below \"What a program links\"", len(rows))
	}
	for _, row := range rows {
		limit, err := strconv.Atoi(strings.ReplaceAll(row[2], ",", ""))
		if err != nil {
			t.Fatal(err)
		}
		lines := linkedLines(t, strings.Split(row[1], "`, `")...)
		t.Logf("`%s` links %d lines of code", row[1], lines)
		if want := (lines + 99) / 100 * 100; limit != want {
			t.Errorf("`%s`: benchmarks/README.md says at most %d lines; the count rounds up to %d", row[1], limit, want)
		}
	}
}

// linkedLines returns the lines of code in the given packages and in their dependencies within this
// module. Test files are not counted.
func linkedLines(t *testing.T, packages ...string) (lines int) {
	t.Helper()
	files := `{{if and .Module (eq .Module.Path "` + module + `")}}{{$dir := .Dir}}{{range .GoFiles}}{{$dir}}/{{.}}{{"\n"}}{{end}}{{end}}`
	args := []string{"list", "-deps", "-f", files}
	for _, p := range packages {
		args = append(args, module+"/"+p)
	}
	out, err := exec.CommandContext(t.Context(), "go", args...).Output()
	if err != nil {
		t.Fatal(err)
	}
	for name := range strings.Lines(string(out)) {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		lines += codeLines(t, name, source)
	}
	return lines
}

// codeLines returns the number of lines of Go source that contain at least part of a token.
// Comments and blank lines are not counted, but every line of a raw string literal is.
func codeLines(t *testing.T, name string, source []byte) int {
	t.Helper()
	file := token.NewFileSet().AddFile(name, -1, len(source))
	var s scanner.Scanner
	s.Init(file, source, func(pos token.Position, message string) { t.Errorf("%s: %s", pos, message) }, 0)
	lines := map[int]bool{}
	for {
		pos, tok, literal := s.Scan()
		if tok == token.EOF {
			return len(lines)
		}
		if tok == token.SEMICOLON && literal == "\n" {
			continue // inserted by the scanner
		}
		first := file.PositionFor(pos, false).Line // ignores line directives
		for i := range 1 + strings.Count(literal, "\n") {
			lines[first+i] = true
		}
	}
}

func TestCodeLines(t *testing.T) {
	for _, tc := range []struct {
		name, source string
		want         int
	}{
		{"empty file", "", 0},
		{"blank lines", "package p\n\n\t\nvar x int\n", 2},
		{"no final newline", "package p", 1},
		{"line comments", "// Package p.\npackage p // comment\n// comment\n", 1},
		{"block comment between code", "var x int /* one\ntwo\nthree */ var y int\n", 2},
		{"comment markers in a string", "var x = \"/*\"\nvar y int\nvar z = \"*/\"\n", 3},
		{"raw string", "var x = `one\n\n// three\n`\n", 4},
		{"closing brace", "func f() {\n\t// comment\n}\n", 2},
		{"line directive", "var x int\n//line p.go:1\nvar y int\n", 2},
	} {
		if got := codeLines(t, tc.name, []byte(tc.source)); got != tc.want {
			t.Errorf("%s: got %d lines, want %d", tc.name, got, tc.want)
		}
	}
}
