package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// readme writes a README with code fences, which a raw string cannot contain.
func readme(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "README.md")
	if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "'", "`")), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestRun checks that all commands run in the README's folder even if one fails, that the report
// has their output, and that -write updates the page.
func TestRun(t *testing.T) {
	file := readme(t, `# Birds

'''sh
echo "| birds |"
echo "|---|"; ls | wc -l # this file is all there is
'''

<!-- figures 1s -->
old
<!-- end -->

First, 'false':
<!-- figures 1s -->
stays
<!-- end -->
It has 7 wings. Of 1,824 birds .62 fly, 13 of them south ('echo 1824
0.618'<!-- figures 1s -->). The 5 others sleep: 'echo a  b':
<!-- figures 1s -->
'''
old
'''
<!-- end -->
`)
	report := filepath.Join(t.TempDir(), "report.md")
	var progress bytes.Buffer
	err := run(t.Context(), []string{"-o", report, "-write", file}, io.Discard, &progress)
	if err == nil || !strings.Contains(err.Error(), "1 of 4 commands failed") {
		t.Errorf("the error is %v", err)
	}
	if !strings.Contains(progress.String(), "2 of 4, about 3s left: false\n") {
		t.Errorf("progress is\n%s", &progress)
	}
	b, _ := os.ReadFile(report)
	for _, part := range []string{"| Go | ", "**It failed: exit status 1.**", "> Of 1,824 birds", "**Not printed: 13.** It took 0s.\n\n```\n1824 0.618\n```\n"} {
		if !strings.Contains(string(b), part) {
			t.Errorf("no %q in the report:\n%s", part, b)
		}
	}
	b, _ = os.ReadFile(file)
	for _, part := range []string{"<!-- figures 1s -->\n\n| birds |\n|---|\n1\n\n<!-- end, 20", "\nstays\n<!-- end -->\nIt has", "<!-- figures 1s -->\n```\na b\n```\n<!-- end, 20"} {
		if !strings.Contains(string(b), part) {
			t.Errorf("no %q in the README:\n%s", part, b)
		}
	}
	var listed bytes.Buffer
	if err := run(t.Context(), []string{"-list", "-match", "echo a|false", file}, &listed, io.Discard); err != nil || strings.Count(listed.String(), "\n") != 3 {
		t.Errorf("%v, the list is\n%s", err, &listed)
	}
}

// TestRepeatedCommand checks that -write updates every block of a command that a page has twice.
func TestRepeatedCommand(t *testing.T) {
	file := readme(t, strings.Repeat("'echo new':\n<!-- figures 1s -->\nold\n<!-- end -->\n\n", 2))
	if err := run(t.Context(), []string{"-o", filepath.Join(t.TempDir(), "report.md"), "-write", file}, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	if page, _ := os.ReadFile(file); bytes.Contains(page, []byte("old")) {
		t.Errorf("a block was not updated:\n%s", page)
	}
}

// TestInterrupt checks that an interrupt ends the running command and its children, and that no
// further command starts.
func TestInterrupt(t *testing.T) {
	file := readme(t, "'(trap \"echo bye >&2; exit\" INT; echo hello >&2; while :; do :; done)'<!-- figures 1h -->, 'echo next >&2'<!-- figures 1s -->")
	ctx, cancel := context.WithCancel(t.Context())
	var told bytes.Buffer
	err := run(ctx, []string{"-o", filepath.Join(t.TempDir(), "report.md"), file}, io.Discard, writer(func(b []byte) {
		if told.Write(b); string(b) == "hello\n" {
			cancel()
		}
	}))
	if err == nil || !strings.HasPrefix(err.Error(), "interrupted at: (trap") || !strings.HasSuffix(told.String(), "hello\nbye\n") {
		t.Errorf("%v after %q", err, &told)
	}
}

type writer func([]byte)

func (w writer) Write(b []byte) (int, error) { w(b); return len(b), nil }

// TestFaults checks that all errors are reported together, and that nothing runs.
func TestFaults(t *testing.T) {
	file := readme(t, "no command <!-- figures 1s --> 'x'<!-- figures 1d --> 'y'<!-- figures 1m1 -->\n'z'\n<!-- figures 1s -->\n")
	err := run(t.Context(), []string{"-match", "(", "missing.md", file}, io.Discard, io.Discard)
	if err == nil {
		t.Fatal("accepted")
	}
	for _, part := range []string{"-match", "missing.md", "2 of 4 marks do not", `"1m1"`, "README.md:3: a mark that begins a line needs"} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%s is not in: %v", part, err)
		}
	}
	if err := run(t.Context(), []string{"-match", "no such command"}, io.Discard, io.Discard); err == nil {
		t.Error("a -match that matches nothing is accepted")
	}
}

// TestTidy checks that only the tests' logs remain, and that benchmarks become a table.
func TestTidy(t *testing.T) {
	const printed = `=== RUN   TestA
    a_test.go:5: | a |
        | b |
--- PASS: TestA (0.58s)
=== RUN   TestB
=== RUN   TestB/5_%_of_all
=== NAME  TestB/5_%_of_all
    b_test.go:5: 880 retries
--- PASS: TestB (0.00s)
    --- PASS: TestB/5_%_of_all (0.00s)
goos: linux
cpu: AMD EPYC
BenchmarkCall
BenchmarkCall/ours
BenchmarkCall/ours-2         	 5000000	       235.1 ns/op	       0 B/op
BenchmarkCall/theirs-one-2   	 5000000	        99.5 ns/op	      16 B/op
BenchmarkCall/theirs-one-2   	 5000000	       114.0 ns/op	      16 B/op
BenchmarkCall/theirs-one-2   	 5000000	      1020 ns/op	      16 B/op
BenchmarkCall/parallel/ours-2	 5000000	       253.0 ns/op	       0 B/op
BenchmarkOnset-2             	      10	         1.300 s-median
--- BENCH: BenchmarkOnset-2
    b_test.go:9: in seconds: 1.3
PASS
ok  	example.org/birds	0.590s
`
	const want = `| a |
| b |

5 % of all:
880 retries

in seconds: 1.3

| benchmark | | ns/op | B/op | ns/op, parallel | s-median |
|---|---|---|---|---|---|
| Call | ours | 235.1 | 0 | 253.0 |  |
|  | theirs-one | 114.0 | 16 |  |  |
| Onset |  |  |  |  | 1.300 |
`
	if got := tidy(printed); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if plain := "      table  of\n\n    things\n"; tidy(plain) != plain {
		t.Errorf("what is not of go test becomes\n%s", tidy(plain))
	}
}
