package script_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// mutants are edits of the core's source that each break one invariant on purpose. guarantee is the
// check that must notice.
var mutants = []struct {
	guarantee string
	what      string
	file      string // path below the folder internal
	old, new  string
	start     int // seed of the first history, near one that is known to notice; 0 means 1
}{
	{"G1", "retries cost nothing", "retry/budget/bucket.go", "CompareAndSwap(have, left)", "CompareAndSwap(have, have)", 0},
	{"G1", "a success pays for ten times as many retries", "retry/budget/budget.go", "b.bucket.Earn(r.success, ", "b.bucket.Earn(10*r.success, ", 0},
	{"G1", "more retries are saved up", "retry/budget/budget.go", "v.burst = creditBurst", "v.burst = 2 * creditBurst", 0},
	{"G3", "the most restrictive steward decides", "cluster/member/advice.go", "return f[1]\n", "return f[0]\n", 0},
	{"G3", "one fresh verdict will do", "cluster/member/advice.go", "if n < 2 {", "if f := fresh[:n]; n == 1 { fresh[1], n = f[0], 2 }\n\tif n < 2 {", 0},
	{"G3", "a stale verdict seconds a fresh one", "cluster/member/verdict.go", "return now-h.asOf < valid\n", "return now-h.asOf < 9*valid\n", 0},
	{"G3", "who calls often follows phi", "cluster/member/advice.go", "a.Advisory = v.selfLimiting ||", "a.Advisory =", 0},
	{"G3", "one steward delays retries", "cluster/member/pushback.go", "second := ends.Second", "second := ends.First", 0},
	{"G3", "one reporter delays retries", "cluster/aggregator/pushback.go", "max(agg.pushbackUntil, ends.Second)", "max(agg.pushbackUntil, ends.First)", 0},
	{"G4", "lost verdicts delay retries for longer", "cluster/member/advice.go", "notYet(now, v.advice.PushbackUntil)", "notYet(now, v.advice.PushbackUntil) + time.Millisecond", 0},
	{"G4", "what has faded is held on to", "cluster/member/advice.go", "gone > 0 {", "gone > 10*time.Second {", 0},
	{"G4", "who was only told phi follows it once it is lost", "cluster/member/advice.go", "if v.compact.informational {", "if false {", 0},
	{"G4", "retries go on while advice fades", "cluster/member/advice.go", "a.Mode = inspect.RetryNone", "a.Mode = inspect.RetryAll", 0},
	{"G6", "a hundred times as many probes", "cluster/aggregator/admission.go", "c.admitRatio = m.floor", "c.admitRatio = 100 * m.floor", 0},
	{"G6", "phi rises by leaps", "cluster/aggregator/admission.go", "fastGrowth = 3.", "fastGrowth = 30.", 0},
	{"G6", "phi rises though nobody is answered", "cluster/aggregator/admission.go", "if c.admitRatio < 1 {\n\t\t\treturn Unresponsive", "if c.admitRatio < 1 {\n\t\t\tc.admitRatio *= 3\n\t\t\treturn Unresponsive", 0},
	{"end", "no window grows", "limiter/release.go", "fits := 2 * limit", "fits := limit", 0},
	{"end", "phi stays below what an endpoint has borne", "cluster/aggregator/admission.go", "slowGrowth = 1.2", "slowGrowth = 1.0", 1570},
	{"queue", "a success releases twenty calls", "upstream/waitqueue/release.go", "for ; n > 0; n-- {", "for n *= 10; n > 0; n-- {", 0},
	{"why", "a steward is named that has said something else", "cluster/member/verdict.go", "same = h.row.Mode == a.Mode", "", 80},
	{"G8", "the last verdict heard counts, not the newest", "cluster/member/view.go", "if !o.Newer(h.origin) {", "if o == h.origin {", 0},
}

var caught = regexp.MustCompile(`(?m)^.*?(G\d|end|queue|why) violated`)

// TestMutants is a mutation test: it breaks the core on purpose and checks that the scenario files
// or else the soak notice, since a check that never fails is worthless. A scenario file shows at
// once most of what random histories find late, and keeps showing it when the algorithms change.
func TestMutants(t *testing.T) {
	if os.Getenv("MUTANT") != "" {
		t.Skip("this is one")
	}
	testenv.SlowOnly(t, "builds the core anew for every mutant")
	for _, m := range mutants {
		t.Run(m.guarantee+" "+m.what, func(t *testing.T) {
			file, source := original(t, m.file)
			dir := t.TempDir()
			mutated := filepath.Join(dir, "mutated.go")
			write(t, mutated, []byte(strings.Replace(source, m.old, m.new, 1)))
			overlay, err := json.Marshal(map[string]map[string]string{"Replace": {file: mutated}})
			if err != nil {
				t.Fatal(err)
			}
			write(t, filepath.Join(dir, "overlay.json"), overlay)
			binary := filepath.Join(dir, "script.test")
			// Building takes longer than finding the violation, so all that only a debugger needs
			// is left out.
			build := exec.CommandContext(t.Context(), "go", "test", "-c", "-o", binary, "-overlay", filepath.Join(dir, "overlay.json"),
				"-vet=off", "-ldflags=-s -w", "-gcflags=../../../...=-dwarf=false", ".")
			build.Env = append(os.Environ(), "GOGC=400")
			if out, err := build.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			var out []byte
			for _, test := range []string{"Golden", "Soak"} {
				cmd := exec.CommandContext(t.Context(), binary, "-test.run", "^Test"+test+"$")
				cmd.Env = append(os.Environ(), "MUTANT="+m.guarantee, "SEEDS=400", fmt.Sprint("START=", max(m.start, 1)))
				out, _ = cmd.CombinedOutput() // it fails if anything differs; what counts is why
				for _, hit := range caught.FindAllStringSubmatch(string(out), -1) {
					if hit[1] == m.guarantee {
						t.Logf("Test%s: %s", test, strings.TrimSpace(hit[0]))
						return
					}
				}
			}
			t.Errorf("no violation of %s was found; instead:\n%.2000s", m.guarantee, out)
		})
	}
}

// TestMutantsFit checks that the code which the mutants replace is still there.
func TestMutantsFit(t *testing.T) {
	for _, m := range mutants {
		if _, source := original(t, m.file); strings.Count(source, m.old) != 1 {
			t.Errorf("%q stands %d times in %s; write the mutant %q anew", m.old, strings.Count(source, m.old), m.file, m.what)
		}
	}
}

// original returns the path and the text of a file of the core.
func original(t *testing.T, name string) (path, source string) {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", name))
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return path, string(b)
}

func write(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}
