package comparison

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/otel"
)

const (
	viewInterval = 5 * time.Second
	// The status remembers a failure for half a minute, which it counts in steps of five seconds.
	shortestMemory, longestMemory = 25 * time.Second, 31 * time.Second
	// The log counts every failure within maxLogDelay, and warns of an outage within maxWarningDelay.
	maxLogDelay, maxWarningDelay = 61 * time.Second, 5 * time.Second
)

// views compares the status, the metrics and the log of one replica with the failures that its
// callers have counted, and with the endpoints that its attempts went to.
type views struct {
	*otel.Telemetry
	metrics  *sdkmetric.ManualReader
	mismatch error // the first that watch has found; it may be read once the world has ended

	mu             sync.Mutex
	failed         []time.Time // when each failed call returned
	cancelled      []time.Time // the same for calls whose callers have left; they count if that was late
	lastSuccess    time.Time
	loggedFailures int  // the latest total in the log
	warned         bool // a warning has had the impact "failing"

	attempts    map[string]int  // so far, by endpoint
	called      []string        // the endpoint of each first attempt
	loggedCause map[string]bool // by the endpoint that the line names, or "" for the whole service
	samples     []sample        // one for each viewInterval since the past
}

func newViews(t *testing.T) *views {
	v := &views{metrics: sdkmetric.NewManualReader(), attempts: map[string]int{}, loggedCause: map[string]bool{}}
	var err error
	if v.Telemetry, err = otel.New(otel.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(v.metrics)))); err != nil {
		t.Fatal(err)
	}
	return v
}

// watch returns a client that counts the failures of call. It compares the views with that count
// while the world runs, and again when its calls have ended.
func (v *views) watch(t *testing.T, w world, group *failover.Group, call client) client {
	done := make(chan struct{})
	go func() {
		defer close(done)
		var elapsed time.Duration
		// The offset leads to instants at which no call ends.
		for last := false; !last; {
			last = sleep(t.Context(), viewInterval+7*time.Nanosecond) != nil
			if err := v.compare(group); err != nil {
				v.mismatch = err
				return
			}
			elapsed += viewInterval
			if elapsed == w.past.length() {
				v.forgetPast()
			}
		}
	}()
	t.Cleanup(func() { <-done })
	return func(ctx context.Context, op operation) error {
		err := call(ctx, op)
		v.mu.Lock()
		defer v.mu.Unlock()
		switch {
		case err == nil:
			v.lastSuccess = time.Now()
		case hasLeft(ctx):
			v.cancelled = append(v.cancelled, time.Now())
		default:
			v.failed = append(v.failed, time.Now())
		}
		return err
	}
}

// forgetPast keeps the log lines of an earlier incident from passing for those that the world's own
// fault needs. The counts of failed calls go on, because the library's totals include the past.
func (v *views) forgetPast() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.warned = false
	clear(v.loggedCause)
	v.samples = nil
}

func (v *views) compare(group *failover.Group) error {
	status, explanation := group.Status(), group.Explain()
	var collected metricdata.ResourceMetrics
	if err := v.metrics.Collect(context.Background(), &collected); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.addSample(status, explanation, &collected)
	if n := sumOf(&collected, "murmuration.client.call.failure"); !v.allowsTotal(n) {
		return fmt.Errorf("%d calls have failed, and the metric says %d", len(v.failed), n)
	}
	open := false
	for _, e := range status.Endpoints {
		open = open || e.Shared || strings.HasSuffix(fmt.Sprint(e.State), "open")
	}
	if n := sumOf(&collected, "murmuration.breaker.open"); open != (n > 0) {
		return fmt.Errorf("the metric has %d open breakers, and the status is %+v", n, status)
	}
	least, most, n := v.failedWithin(shortestMemory), v.failedWithin(longestMemory), int(status.RecentFailures)
	most += countWithin(v.cancelled, longestMemory)
	_, effect, _ := strings.Cut(status.Summary, "call")
	if n < least || n > most || (n > 0) != strings.Contains(effect, "fail") {
		return fmt.Errorf("%d to %d calls have failed recently, and the status is %+v", least, most, status)
	}
	if due := len(v.failed) - v.failedWithin(maxLogDelay); v.loggedFailures < due || v.loggedFailures > len(v.failed)+len(v.cancelled) {
		return fmt.Errorf("%d calls had failed a minute ago and %d by now, and the log says %d", due, len(v.failed), v.loggedFailures)
	}
	if streak := v.failedWithin(time.Since(v.lastSuccess)) - v.failedWithin(maxWarningDelay); streak >= 10 && !v.warned {
		return fmt.Errorf("%d calls in a row have failed without a warning", streak)
	}
	return nil
}

// allowsTotal reports whether a view may say that n calls have failed so far.
func (v *views) allowsTotal(n int) bool {
	return n >= len(v.failed) && n <= len(v.failed)+len(v.cancelled)
}

func (v *views) failedWithin(d time.Duration) int { return countWithin(v.failed, d) }

// countWithin returns how many of some ascending times are within the last d.
func countWithin(times []time.Time, d time.Duration) int {
	first, _ := slices.BinarySearchFunc(times, time.Now().Add(-d), time.Time.Compare)
	return len(times) - first
}

// checkFinalLog must be called once the replica is closed.
func (v *views) checkFinalLog() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.allowsTotal(v.loggedFailures) {
		return fmt.Errorf("%d calls have failed, and the log says %d", len(v.failed), v.loggedFailures)
	}
	return nil
}

// sumOf adds up all series of an integer metric.
func sumOf(collected *metricdata.ResourceMetrics, name string) (sum int) {
	for _, point := range seriesOf(collected, name) {
		sum += int(point.Value)
	}
	return sum
}

func seriesOf(collected *metricdata.ResourceMetrics, name string) (series []metricdata.DataPoint[int64]) {
	for _, scope := range collected.ScopeMetrics {
		for _, m := range scope.Metrics {
			if m.Name != name {
				continue
			}
			counter, _ := m.Data.(metricdata.Sum[int64])
			gauge, _ := m.Data.(metricdata.Gauge[int64])
			series = slices.Concat(series, counter.DataPoints, gauge.DataPoints)
		}
	}
	return series
}

// The following methods implement slog.Handler.

func (v *views) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelInfo }
func (v *views) WithAttrs([]slog.Attr) slog.Handler               { return v }
func (v *views) WithGroup(string) slog.Handler                    { return v }

func (v *views) Handle(_ context.Context, line slog.Record) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.recordLoggedCause(line)
	for field := range line.Attrs {
		switch field.Key {
		case "total_failed":
			v.loggedFailures = int(field.Value.Uint64())
		case "impact":
			v.warned = v.warned || line.Level == slog.LevelWarn && field.Value.String() == impactFailing
		}
	}
	return nil
}

// TestViewsOfLostCalls compares the views in worlds that TestWorlds leaves out, because no client
// could save their calls.
func TestViewsOfLostCalls(t *testing.T) {
	nettest.SkipUnderRace(t)
	faults := []fault{unavailable, hang, refused, throttled, lossy}
	for i := range max(*worlds/6, min(*worlds, uint64(len(faults)))) {
		w := draw(*firstSeed + i)
		w.fault, w.topology, w.lasts, w.rate = faults[w.seed%uint64(len(faults))], single, 90*time.Second, min(w.rate, 20)
		if w.fault == lossy {
			w.writes = 1
		}
		if r := runOurs(t, w); r.failed == 0 {
			t.Errorf("seed %d: no call has failed\n\t%v", w.seed, w)
		}
	}
}
