package main

import (
	"bufio"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestMain runs the tests, or the program itself in a process that start has started.
func TestMain(m *testing.M) {
	if os.Getenv("REPLICA") != "" {
		main()
	}
	os.Exit(m.Run())
}

var address = regexp.MustCompile(`^.*1 replicas, this one at (\S+); error: <nil>$`)

// TestReplicas checks that a replica runs standalone, and that a second one finds it by its
// address.
func TestReplicas(t *testing.T) {
	first := start(t)
	var seed string
	for seed == "" && first.Scan() {
		if m := address.FindStringSubmatch(first.Text()); m != nil {
			seed = m[1]
		}
	}
	second := start(t, seed)
	for _, s := range []*bufio.Scanner{first, second} {
		for s.Scan() && !strings.Contains(s.Text(), "2 replicas") {
		}
		if s.Text() == "" {
			t.Error("a replica has ended before it met the other")
		}
	}
}

// start runs the program in a process of its own until the test ends, and returns its log.
func start(t *testing.T, args ...string) *bufio.Scanner {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), "REPLICA=1")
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
