// Package quotas tests the programs in its subfolders.
package quotas

import (
	"bufio"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var programs = []string{"llm", "hourly"}

var address = regexp.MustCompile(`replica at (\S+): .*\d per second`)

// TestReplicas checks that a standalone replica learns the limit, and then shares it with a second
// replica.
func TestReplicas(t *testing.T) {
	testenv.SlowOnly(t, "builds two programs and runs them for some seconds")
	for _, name := range programs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			program := filepath.Join(t.TempDir(), name)
			if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", program, "./"+name).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			first := start(t, program)
			seed := ""
			for seed == "" && first.Scan() {
				if m := address.FindStringSubmatch(first.Text()); m != nil {
					seed = m[1]
				}
			}
			second := start(t, program, seed)
			for _, s := range []*bufio.Scanner{first, second} {
				for s.Scan() && !strings.Contains(s.Text(), "allocated by the aggregators of 2 members") {
				}
				if s.Text() == "" {
					t.Error("a replica has ended before it shared the limit with the other")
				}
			}
		})
	}
}

// start runs a program until the test ends, and returns its log.
func start(t *testing.T, program string, args ...string) *bufio.Scanner {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	said, err := cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return bufio.NewScanner(said)
}
