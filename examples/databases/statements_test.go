//go:build unix

package main

import (
	"os"
	"os/exec"
	"testing"
)

// TestBadStatements gives a server to the test in ./postgres, which cannot import startPostgres.
func TestBadStatements(t *testing.T) {
	s := &instance{server: startPostgres(t), t: t}
	s.query(`SELECT 1`, new(int))
	cmd := exec.Command("go", "test", "-count=1", "-run", "BadStatements", "./postgres")
	cmd.Env = append(os.Environ(), "EXAMPLE_TEST_SERVER="+s.url(postgresURL))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
