package lint

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var linkedRow = regexp.MustCompile("(?m)^\\| `([a-z/`, ]+)` \\| at most ([0-9,]+) \\|.*\\|$")

// TestLinkedLines holds a budget: how many lines of this module a program has in it by each of its packages. The table in
// benchmarks/README.md says how many there are. It may only fall, by hundreds; who raises it says in the row why.
func TestLinkedLines(t *testing.T) {
	page := read(t, "benchmarks/README.md")
	_, table, found := strings.Cut(page, "## What a program links\n")
	rows := linkedRow.FindAllStringSubmatch(table, -1)
	if !found || len(rows) < 5 {
		t.Fatalf("benchmarks/README.md has %d packages below \"What a program links\"", len(rows))
	}
	for _, row := range rows {
		most, err := strconv.Atoi(strings.ReplaceAll(row[2], ",", ""))
		if err != nil {
			t.Fatal(err)
		}
		if n := linked(t, strings.Split(row[1], "`, `")...); n > most || n <= most-100 {
			t.Errorf("%s links %d lines; benchmarks/README.md has %d", row[1], n, most)
		}
	}
}

// linked returns how many lines of this module a program has in it that imports some packages, with comments, without tests.
func linked(t *testing.T, packages ...string) (lines int) {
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
		lines += bytes.Count(source, []byte("\n"))
	}
	return lines
}
