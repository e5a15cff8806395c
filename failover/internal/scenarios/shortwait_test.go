package scenarios

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
)

func TestASettingThatRemovesTheWaitIsLoggedOnce(t *testing.T) {
	var log logBuffer
	c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	c.Breaker.FailureRatio = 0.8
	g, err := failover.New("svc", c)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	for i, step := range []struct {
		maxWait time.Duration
		lines   int
	}{{0, 1}, {0, 0}, {time.Second, 0}, {0, 1}} {
		c.Queue.MaxWait = step.maxWait
		if err := g.Reconfigure(c); err != nil {
			t.Fatal(err)
		}
		if text := log.take(); strings.Count(text, "set Queue.MaxWait") != step.lines {
			t.Errorf("step %d: want %d lines in %q", i, step.lines, text)
		}
	}
}
