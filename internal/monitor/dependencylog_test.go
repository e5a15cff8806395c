package monitor_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/monitor"
)

// TestDependencyIsLogged checks that the log names a failing downstream dependency once for all
// pods, even if nothing is restricted, and reports when the failure ends.
func TestDependencyIsLogged(t *testing.T) {
	log := new(lines)
	w := member(monitor.Watcher{Log: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	pods := []*monitor.Endpoint{endpoint("1"), endpoint("2"), endpoint("3")}
	now := time.Hour
	run := func(lasting time.Duration, words ...string) {
		for range lasting / tick {
			for _, e := range pods {
				for _, word := range words {
					e.RecordCause(now, word)
				}
				w.LogDependency(now, e)
			}
			now += tick
		}
	}
	run(time.Minute)
	run(time.Minute, "*")
	run(time.Minute, "payments", "stock") // they do not agree
	if log.String() != "" {
		t.Errorf("told of nothing: %s", log)
	}
	run(20*time.Second, "payments ledger")
	if log.count("\n") != 1 || log.count(`level=DEBUG msg="gossip: a service fails because of a downstream dependency; check that first" service=payments endpoint=1 because="payments > ledger" named=`) != 1 {
		t.Errorf("told\n%s", log)
	}
	run(time.Minute)
	if log.count("\n") != 2 || log.count(`level=DEBUG msg="gossip: a service no longer reports that a downstream dependency fails" service=payments because="payments > ledger" after=`) != 1 || w.LoggedDependencies() != 0 {
		t.Errorf("told\n%s", log)
	}
}
