package testenv

import (
	"errors"
	"fmt"
	"os"
	"testing"
)

// busyLogVariable names the file from which .ci/soak takes the skipped tests for its summary.
const busyLogVariable = "BUSY_LOG"

// SkipBusy skips a test that has failed on a machine too busy for its timings, and records that with
// RecordBusy.
func SkipBusy(t testing.TB, format string, args ...any) {
	t.Helper()
	if err := RecordBusy(t.Name()); err != nil {
		t.Fatalf("cannot record that the machine is too busy: %v", err)
	}
	t.Skipf("this machine is too busy: %s", fmt.Sprintf(format, args...))
}

// RecordBusy appends the working directory and the name of an inconclusive test to the file that
// BUSY_LOG names. It does nothing if that variable is not set.
func RecordBusy(name string) error {
	path := os.Getenv(busyLogVariable)
	if path == "" {
		return nil
	}
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	log, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(log, dir, name)
	return errors.Join(err, log.Close())
}
