//go:build linux

package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	if os.Getenv(podVariable) != "" {
		main()
		return
	}
	m.Run()
}

func TestInvalidFlags(t *testing.T) {
	for _, arg := range []string{"-fault=x", "-client=grpc-go,x", "-reps=0", "-quota=0", "-rate=-1", "none", "-fault=new-job"} {
		if _, err := parseFlags([]string{arg}, io.Discard); err == nil {
			t.Errorf("%s was accepted", arg)
		}
	}
}

func TestInvalidRootCauseFlags(t *testing.T) {
	for _, arg := range []string{"-fault=no-such-fault", "-client=grpc-go", "-cost", "-parallel=0"} {
		if _, err := parseFlags([]string{"-root-cause", arg}, io.Discard); err == nil {
			t.Errorf("%s was accepted", arg)
		}
	}
}

func TestMissingProgram(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	if _, err := findTools(); err == nil || !strings.Contains(err.Error(), "Debian package redis-server") {
		t.Errorf("the error does not name the package: %v", err)
	}
}

// TestSmoke checks that every fault runs. It sets no limit on the failures.
func TestSmoke(t *testing.T) {
	testenv.SlowOnly(t, "it starts PostgreSQL and Redis")
	logs := t.TempDir()
	args := []string{"-client=grpc-go,timeout-cluster", "-reps=1", "-warmup=500ms", "-length=2s", "-logs", logs}
	if err := run(t.Context(), args, t.Output(), t.Output()); err != nil {
		t.Fatal(err)
	}
	for _, f := range faults {
		for _, c := range []string{"grpc-go", "timeout-cluster"} {
			text, err := os.ReadFile(filepath.Join(logs, f.name+"-1", c, "requests.tsv"))
			if !strings.Contains(string(text), "\tOK\t") {
				t.Errorf("%s, %s: no request succeeded (%v)\n%s", f, c, err, text)
			}
		}
	}
	if _, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil); err != syscall.ECHILD {
		t.Errorf("a child process remains: wait4 returned %v", err)
	}
}

// TestRootCauseSmoke checks that every scenario runs. It does not judge what the members say.
func TestRootCauseSmoke(t *testing.T) {
	testenv.SlowOnly(t, "it starts PostgreSQL, Redis and dozens of processes")
	var table strings.Builder
	if err := run(t.Context(), []string{"-root-cause", "-reps=1", "-warmup=500ms", "-length=2s"}, &table, t.Output()); err != nil {
		t.Fatal(err)
	}
	for _, s := range scenarios {
		if !strings.Contains(table.String(), "| "+s.name+" |") {
			t.Errorf("%s has no row:\n%s", s, &table)
		}
	}
	if strings.Contains(table.String(), " of 0 |") {
		t.Errorf("a trial has no requests, or no member has responded:\n%s", &table)
	}
}

func TestCostSmoke(t *testing.T) {
	testenv.SlowOnly(t, "it starts dozens of processes")
	var table strings.Builder
	if err := run(t.Context(), []string{"-cost", "-warmup=0s", "-length=1s"}, &table, t.Output()); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Count(table.String(), "%"), len(protocols)*len(loads)*len(costClients); got != want {
		t.Errorf("the table has %d figures, want %d:\n%s", got, want, &table)
	}
}
