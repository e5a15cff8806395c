package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

// result is the result of one run of a scenario.
type result struct {
	name string
	took time.Duration
	findings
	stopped  bool     // interrupted
	busy     bool     // the machine was too busy
	warnings []string // from the replicas' logs, if the run failed
}

// outcome classifies the result. A failure on an overloaded machine is inconclusive.
func (r *result) outcome() string {
	switch {
	case r.stopped:
		return "stop"
	case len(r.failures) == 0:
		return "pass"
	case r.busy:
		return "busy"
	}
	return "FAIL"
}

// runAll runs the scenarios concurrently, each in its own lab. A scenario that fails while the
// machine is too busy is repeated alone. With -again, every failed scenario is repeated.
func (o *options) runAll(ctx context.Context, p *programs, progress io.Writer) []*result {
	var results []*result
	for i := range o.times {
		for _, s := range o.scenarios {
			name := s.name
			if o.times > 1 {
				name = fmt.Sprintf("%s.%d", s.name, i+1)
			}
			results = append(results, &result{name: name})
		}
	}
	var mu sync.Mutex
	slots := make(chan struct{}, o.parallel)
	var running sync.WaitGroup
	one := func(i int, r *result) {
		o.runOne(ctx, o.scenarios[i%len(o.scenarios)], r, p, func(format string, args ...any) {
			mu.Lock()
			defer mu.Unlock()
			fmt.Fprintf(progress, "%-12s %s\n", r.name, fmt.Sprintf(format, args...))
		})
	}
	for i, r := range results {
		slots <- struct{}{}
		if ctx.Err() != nil {
			r.stopped = true
			<-slots
			continue
		}
		running.Go(func() {
			defer func() { <-slots }()
			one(i, r)
		})
	}
	running.Wait()
	for i, r := range results {
		if first := r.outcome(); ctx.Err() == nil && (first == "busy" || first == "FAIL" && o.again) {
			before := r.failures
			if one(i, r); first == "FAIL" {
				r.note("failed at first: %s", strings.Join(before, "; "))
			}
		}
	}
	return results
}

// runOne runs a scenario in a new goroutine, which the lab can abort at any point.
func (o *options) runOne(ctx context.Context, s scenario, r *result, p *programs, progress func(string, ...any)) {
	began := time.Now()
	l := &lab{done: ctx.Done(), began: began, programs: p, progress: progress, logFile: func(replica string) string { return o.logFile(r.name, replica) }}
	stopMeasuring := command.MeasureLag(50 * time.Millisecond)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer l.close()
		l.open()
		s.run(l)
		l.expectNoCrash()
	}()
	<-ended
	r.stopped = l.broken != nil && ctx.Err() != nil
	if l.broken != nil {
		l.failures = append(l.failures, "lab failure: "+l.broken.Error())
	}
	r.findings, r.took, r.busy, r.warnings = l.findings, time.Since(began), tooBusy(stopMeasuring()), nil
	if r.outcome() == "FAIL" || r.outcome() == "busy" {
		r.warnings = warnings(l.replicas)
	}
	progress("%5.1f s  %s", r.took.Seconds(), r.outcome())
}

var (
	level  = regexp.MustCompile(`^time=\S+ level=(WARN|ERROR) msg=`)
	varies = regexp.MustCompile(`[0-9a-f]{6,}|\d+(\.\d+)*(:\d+)?(ms|µs|s)?`)
)

// warnings returns the most frequent warnings and errors in the replicas' logs. Lines that differ
// only in numbers count as equal.
func warnings(all []*replica) []string {
	type kind struct {
		line string
		n    int
	}
	kinds := map[string]*kind{}
	for _, r := range all {
		for _, line := range r.Log() {
			at := level.FindStringIndex(line)
			if at == nil {
				continue
			}
			key := varies.ReplaceAllString(line[at[1]:], "#")
			if kinds[key] == nil {
				kinds[key] = &kind{line: r.name + ": " + line[at[1]:]}
			}
			kinds[key].n++
		}
	}
	var l []*kind
	for _, k := range kinds {
		l = append(l, k)
	}
	slices.SortFunc(l, func(a, b *kind) int { return cmp.Or(b.n-a.n, strings.Compare(a.line, b.line)) })
	var lines []string
	for _, k := range l[:min(len(l), 8)] {
		lines = append(lines, fmt.Sprintf("%d x %.400s", k.n, k.line))
	}
	return lines
}

// tooBusy reports whether the machine was too busy for a reliable result. Replicas work in ticks of
// 250 ms, so frequent delays of 100 ms disturb them.
func tooBusy(lag command.Lag) bool { return lag.LateFraction > 0.01 || lag.Max > time.Second }
