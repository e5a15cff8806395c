package script_test

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/script"
)

var rewrite = flag.Bool("rewrite", false, "write the new output of the scripts to the scenario files")

// fixed is the configuration of the clients in the scenario files, so that few new defaults change
// the files. The breakers keep their defaults, since an explicitly set rule behaves differently.
var fixed = sim.Options{
	Backoff: backoff.Backoff{Base: 10 * time.Millisecond, Max: 2 * time.Second, MaxRetryAfter: 10 * time.Second},
	Rules:   budget.Rules{Ratio: .1, MaxRatio: 3, BaseRate: 10},
}

// TestGolden runs the scenario files and compares the output with that in the files, where it is
// indented below each command. After a change that is meant to change the output, run:
//
//	go test ./internal/sim/script -run Golden -rewrite
func TestGolden(t *testing.T) {
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scenario files: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			s, err := script.Parse(bytes.NewReader(want))
			if err != nil {
				t.Fatal(err)
			}
			client := fixed
			if slices.ContainsFunc(s, func(l script.Line) bool { return l.Name == "waiting" }) {
				client = sim.Options{} // those settings would shorten the wait
			}
			var got bytes.Buffer
			if _, err := script.Run(s, script.Options{Output: &got, Echo: true, Client: client}); err != nil {
				t.Error(err)
			}
			switch {
			case bytes.Equal(got.Bytes(), want):
			case *rewrite:
				if err := os.WriteFile(file, got.Bytes(), 0o644); err != nil {
					t.Fatal(err)
				}
			default:
				t.Errorf("the output differs from %s; run the test with -rewrite to update the file:\n%s", file, difference(string(want), got.String()))
			}
		})
	}
}

// difference returns the first lines that differ.
func difference(want, got string) string {
	w, g := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i := range w {
		if i >= len(g) || w[i] != g[i] {
			return strings.Join(append(prefixed("-", w[i:min(i+5, len(w))]), prefixed("+", g[min(i, len(g)):min(i+5, len(g))])...), "\n")
		}
	}
	return strings.Join(prefixed("+", g[len(w):]), "\n")
}

func prefixed(p string, lines []string) (l []string) {
	for _, s := range lines {
		l = append(l, p+s)
	}
	return l
}
