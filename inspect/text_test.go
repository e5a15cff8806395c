package inspect_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestFormatDurationShowsSecondsUpToAnHour(t *testing.T) {
	for d, want := range map[time.Duration]string{
		83 * time.Second:            "83 s",
		148 * time.Second:           "2 min 28 s",
		190 * time.Second:           "3 min 10 s",
		179900 * time.Millisecond:   "3 min",
		time.Hour - time.Second:     "59 min 59 s",
		time.Hour + 10*time.Second:  "1 h",
		3*time.Hour + 5*time.Minute: "3 h 5 min",
	} {
		if got := inspect.FormatDuration(d); got != want {
			t.Errorf("%v is %q, want %q", d, got, want)
		}
	}
}
