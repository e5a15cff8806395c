package golden

import (
	"crypto/sha256"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"testing"
)

const goldenPath = "testdata/behaviour.txt"

// A goldenFile is the content of goldenPath. Its first line, which .ci/run also reads, has the platform.
type goldenFile struct {
	platform string
	results  map[string]string // by the name of the scenario
}

func readGoldenFile(t *testing.T) goldenFile {
	t.Helper()
	data, err := os.ReadFile(goldenPath)
	if err != nil {
		t.Fatal(err)
	}
	header, lines, _ := strings.Cut(string(data), "\n")
	f := goldenFile{platform: strings.TrimSpace(strings.TrimPrefix(header, "#")), results: map[string]string{}}
	for line := range strings.Lines(lines) {
		name, result, _ := strings.Cut(strings.TrimSpace(line), " ")
		f.results[name] = result
	}
	return f
}

// write replaces the file. Scenarios that -run has left out keep their results.
func (f goldenFile) write(t *testing.T, all []scenario) {
	t.Helper()
	var text strings.Builder
	fmt.Fprintln(&text, "#", platform())
	for _, s := range all {
		fmt.Fprintln(&text, s, f.results[s.String()])
	}
	if err := os.WriteFile(goldenPath, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
}

// failedCalls returns the number of failed calls in a result.
func failedCalls(t *testing.T, result string) int {
	t.Helper()
	var short, long int
	if _, err := fmt.Sscanf(result, "failed=%d+%d", &short, &long); err != nil {
		t.Fatalf("the result %q is malformed: %v", result, err)
	}
	return short + long
}

// platform describes what a result depends on besides the code: the runtime's scheduler, and the
// rounding of floating-point numbers. The latter differs between processors, and with GOAMD64.
func platform() string {
	rounding := sha256.New()
	for i := range 100 {
		x := float64(i) / 7
		fmt.Fprintln(rounding, math.Exp(-x), x*x+x)
	}
	return fmt.Sprintf("%s %s/%s rounding=%.2x", runtime.Version(), runtime.GOOS, runtime.GOARCH, rounding.Sum(nil))
}
