package main

import (
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestRun checks that no call fails while one of the two servers is stopped, and that the error is
// printed while both are.
func TestRun(t *testing.T) {
	testenv.SlowOnly(t, "takes seven seconds")
	var out strings.Builder
	if err := run(&out, 20, 1500*time.Millisecond); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`both are up: [1-9]\d* calls served by one, [1-9]\d* by two, 0 failed`,
		`one is stopped: 0 calls served by one, [1-9]\d* by two, 0 failed`,
		`one is back: .*, 0 failed`,
		`both are stopped: 0 calls served by one, 0 by two, [1-9]\d* failed\n  \S`,
	} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("no line matches %q in:\n%s", want, &out)
		}
	}
}

func TestRate(t *testing.T) {
	if err := run(io.Discard, 0, time.Second); err == nil || !strings.Contains(err.Error(), "-rate") {
		t.Errorf("got %v", err)
	}
}
