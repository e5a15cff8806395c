package main

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// lookAtFlags rewrites the go commands of a script so that they only parse their flags: programs
// print their help, and tests are listed.
func lookAtFlags(script string) string {
	lines := strings.Split(script, "\n")
	for i, line := range lines {
		line, _, _ = strings.Cut(line, " #")
		line, _, _ = strings.Cut(line, " | ")
		switch {
		case strings.Contains(line, "go run "):
			line += " -h"
		case strings.Contains(line, "go test "):
			line = strings.NewReplacer("-run '^$' ", "", "-bench . ", "", "-run ", "-list ", "-bench ", "-list ").Replace(line) + " | grep -E '^(Test|Benchmark)'"
		}
		lines[i] = line
	}
	return strings.Join(lines, "\n")
}

// TestCommandsExist checks that every command, flag and test that the pages name exists.
func TestCommandsExist(t *testing.T) {
	if testing.Short() {
		t.Skip("builds what the commands run, a minute")
	}
	for _, file := range pages("../..") {
		marks, err := read(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range marks {
			look := m
			look.command = lookAtFlags(m.command)
			if o := look.run(t.Context(), io.Discard); o.err != nil {
				t.Errorf("%s:%d: %v\n%s\n%s", file, m.line, o.err, look.command, o.text)
			}
		}
	}
	for _, wrong := range []string{"go run ./tiers -four 1m", "go run ./tired", "go test -run NoSuchTest -v ."} {
		m := mark{file: "../README.md", command: lookAtFlags(wrong)}
		if o := m.run(t.Context(), io.Discard); o.err == nil {
			t.Errorf("%s is taken:\n%s", wrong, o.text)
		}
	}
}

var (
	// figure matches a table row with a numeric cell and an optional unit. Rows of settings have
	// words.
	figure = regexp.MustCompile(`(?m)^\|.*\| *[-+]?\d*\.?\d+( [a-zµ]{1,2}\b| [%/]|,|:| *\|).*$`)
	// printed matches a fence without a language that contains a decimal fraction.
	printed = regexp.MustCompile("\n\n```\n[^`]*\\d\\.\\d[^`]*```")
)

// unmarked returns the tables and outputs that have figures but no command.
func unmarked(text string, marks []mark) (l []string) {
	for i := len(marks) - 1; i >= 0; i-- {
		if m := marks[i]; m.quoted == "" {
			text = text[:m.begin] + text[m.end:]
		}
	}
	return append(figure.FindAllString(text, -1), printed.FindAllString(text, -1)...)
}

// TestFiguresAreMarked checks that this command can reproduce all figures. It covers only pages
// with verbatim output, because the tables of other pages hold settings.
func TestFiguresAreMarked(t *testing.T) {
	looked, seen := 0, 0
	for _, file := range pages("../..") {
		marks, err := read(file)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(marks, func(m mark) bool { return m.quoted == "" }) {
			continue
		}
		looked++
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, figure := range unmarked(string(text), marks) {
			t.Errorf("%s: no mark says what prints\n%s", file, figure)
		}
		seen += len(unmarked(string(text), nil))
	}
	if looked < 3 || seen < 100 {
		t.Errorf("only %d pages have figures, and only %d of these are seen", looked, seen)
	}
}
