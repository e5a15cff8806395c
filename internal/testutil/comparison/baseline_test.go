package comparison

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// This file runs the worlds of the checkout with the library of another version, in a second process.

var baselineBinary = flag.String("baseline", "", "a test binary of this package, with which TestRelease compares in place of the release")

const (
	repository = "../../.."
	folder     = "internal/testutil/comparison"

	// jobsVariable names the file from which TestBaseline reads its jobs, and to which it writes their losses.
	jobsVariable = "COMPARISON_JOBS"
)

// A job is one run of a world.
type job struct {
	Suite int // an index of suites
	Seed  uint64
}

func (j job) world() world { return suites[j.Suite].draw(j.Seed) }

// A loss is the result of a job.
type loss struct {
	Failed    float64 // the share of the calls
	Slow      float64 // the share of the calls; see world.slowAfter
	Misjudged float64 // 1 if result.misjudged, and otherwise 0
}

func (r result) loss() loss {
	l := loss{Failed: r.failedShare(), Slow: float64(r.slow) / float64(max(r.calls, 1))}
	if r.misjudged {
		l.Misjudged = 1
	}
	return l
}

// runJobs runs jobs with the library of this binary. Each run draws new jitter.
func runJobs(t *testing.T, jobs []job) []loss {
	losses := make([]loss, len(jobs))
	for i, j := range jobs {
		losses[i] = suites[j.Suite].run(t, j.world()).loss()
	}
	return losses
}

// TestBaseline is the main function of the second process.
func TestBaseline(t *testing.T) {
	file := os.Getenv(jobsVariable)
	if file == "" {
		t.Skip("only TestRelease runs this")
	}
	var jobs []job
	readJSON(t, file, &jobs)
	// The name keeps the jitter of the retests apart from that of the first runs.
	t.Run(filepath.Base(file), func(t *testing.T) { writeJSON(t, file+".out", runJobs(t, jobs)) })
}

// runBoth runs the jobs with the checkout, and at the same time with the baseline.
func runBoth(t *testing.T, baseline, name string, jobs []job) (checkout, release []loss) {
	file := filepath.Join(t.TempDir(), name)
	writeJSON(t, file, jobs)
	args := append([]string{"-test.run=^TestBaseline$", "-test.timeout=0", fmt.Sprint("-require-causes=", *requireCauses)}, strings.Fields(pastFlags())...)
	other := exec.CommandContext(t.Context(), baseline, args...)
	other.Env = append(os.Environ(), jobsVariable+"="+file)
	var output bytes.Buffer
	other.Stdout, other.Stderr = &output, &output
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	checkout = runJobs(t, jobs)
	if err := other.Wait(); err != nil { // A safety rule that only the release breaks is no regression.
		fmt.Printf("the baseline has ended with %v:\n%.4000s\n", err, &output)
	}
	readJSON(t, file+".out", &release)
	return checkout, release
}

// buildBaseline returns a binary of these tests with the library of the release. They may therefore use only
// what that release has.
func buildBaseline(t *testing.T) string {
	if *baselineBinary != "" {
		return *baselineBinary
	}
	tree := t.TempDir()
	execute(t, repository, "bash", ".ci/unpack-released", tree)
	tests := filepath.Join(tree, folder)
	if err := os.RemoveAll(tests); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(tests, os.DirFS(".")); err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(tree, "baseline.test")
	execute(t, tests, "go", "test", "-c", "-vet=off", "-o", binary)
	return binary
}

func execute(t *testing.T, dir, name string, args ...string) {
	t.Helper()
	command := exec.CommandContext(t.Context(), name, args...)
	command.Dir = dir
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", command, err, output)
	}
}

func readJSON(t *testing.T, file string, to any) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, to); err != nil {
		t.Fatal(err)
	}
}

func writeJSON(t *testing.T, file string, value any) {
	t.Helper()
	data, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
}
