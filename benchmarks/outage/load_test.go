package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestMain lets the test binary serve as the child process of a trial.
func TestMain(m *testing.M) {
	if os.Getenv(jobVariable) != "" {
		main()
		return
	}
	m.Run()
}

func TestLoadTrial(t *testing.T) {
	if testing.Short() {
		t.Skip("runs processes in real time")
	}
	s := scenario{Seed: 1, Rate: 100, WarmUp: time.Second, Down: time.Second, CoolDown: 2 * time.Second}
	for i, c := range loadClients {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r, err := runLoadTrial(t.Context(), s, i)
			if err != nil {
				t.Fatal(err)
			}
			if plain := i == 0; (r.Failed > 0) != plain || r.NormalAt < s.restartAt() || r.PeakBytes == 0 || r.cpu == 0 {
				t.Errorf("the client reports %+v, with %v of CPU", r.clientReport, r.cpu)
			}
			if n := peak(r.after); n == 0 || c.tuned && n > s.workers() {
				t.Errorf("the server had up to %d requests in flight", n)
			}
		})
	}
}

func TestWorkerPool(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		pool, start := workerPool{workers: make(chan struct{}, 2)}, time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 5*serviceTime/2)
		defer cancel()
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() { _ = pool.handle(ctx, "") })
		}
		if all.Wait(); time.Since(start) != 3*serviceTime {
			t.Errorf("the pool worked for %v, want three rounds", time.Since(start))
		}
		if first, second := pool.takePeak(), pool.takePeak(); first != 10 || second != 0 {
			t.Errorf("the peaks are %d and %d, want 10 and 0", first, second)
		}
	})
}

func TestLatencyIsNormalAfterTheLastSlowWindow(t *testing.T) {
	windows := latencyWindows{}
	for second, slow := range []int{100, 0, 6, 5, 0} {
		for i := range 100 {
			windows.record(time.Duration(second)*time.Second, i < slow)
		}
	}
	if got, want := windows.normalAt(), 2*time.Second+latencyWindow; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLoadOutput(t *testing.T) {
	s := scenario{Rate: 100, WarmUp: time.Second, Down: time.Second, CoolDown: 5 * time.Second}
	results := []loadResult{{
		client: "quick", cpu: time.Second,
		before: []loadSample{{time.Second, 2}}, after: []loadSample{{3 * time.Second, 9}, {4 * time.Second, 0}},
		clientReport: clientReport{Failed: 3, NormalAt: 4 * time.Second, PeakBytes: 5 << 20, MaxLag: time.Millisecond},
	}, {client: "stuck", clientReport: clientReport{NormalAt: s.length()}}}
	const rows = "| quick | 3 | 2 | 9 | 2.00 | 1.0 | 5 | 1 |\n| stuck | 0 | 0 | 0 | over 5 | 0.0 | 0 | 0 |\n"
	if got := loadTable(s, results); !strings.HasSuffix(got, rows) {
		t.Errorf("got\n%s\nwant the rows\n%s", got, rows)
	}
	file := filepath.Join(t.TempDir(), "load.svg")
	if err := plotLoad(file, s, results); err != nil {
		t.Fatal(err)
	}
	if svg, err := os.ReadFile(file); err != nil || !strings.Contains(string(svg), "quick") {
		t.Errorf("the plot does not name the client: %v", err)
	}
}
