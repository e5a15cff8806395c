package monitor

import (
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestLogCPUShortage(t *testing.T) {
	var warnedAt atomic.Int64
	new(Watcher).logCPUShortage(time.Hour, time.Second, &warnedAt) // Without a logger, it uses up no warning.
	for _, step := range []struct {
		name         string
		after, delay time.Duration
		want         bool
	}{
		{"a short delay", 0, 99 * time.Millisecond, false},
		{"a long delay", 0, 100 * time.Millisecond, true},
		{"another watcher within a minute", 59 * time.Second, time.Second, false},
		{"a minute later", time.Minute, time.Second, true},
	} {
		var out strings.Builder
		var w Watcher
		w.Log = slog.New(slog.NewTextHandler(&out, nil))
		w.logCPUShortage(time.Hour+step.after, step.delay, &warnedAt)
		if strings.Contains(out.String(), "short of CPU") != step.want {
			t.Errorf("%s: logged %q, want a warning: %v", step.name, out.String(), step.want)
		}
	}
}
