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

// result is what became of a scenario.
type result struct {
	name string
	took time.Duration
	verdict
	stopped  bool     // before its end
	busy     bool     // the machine was too busy
	warnings []string // of the replicas' logs, if it failed
}

// word says what became of the scenario. One that failed on a machine that was too busy says nothing
// about the replicas.
func (r *result) word() string {
	switch {
	case r.stopped:
		return "stop"
	case len(r.faults) == 0:
		return "pass"
	case r.busy:
		return "busy"
	}
	return "FAIL"
}

// all runs the scenarios, several at once, each in a lab of its own. What fails while the machine is
// too busy is run once more, alone, and with the option again all that fails is.
func (o *options) all(ctx context.Context, p *programs, progress io.Writer) []*result {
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
	room := make(chan struct{}, o.parallel)
	var running sync.WaitGroup
	one := func(i int, r *result) {
		o.one(ctx, o.scenarios[i%len(o.scenarios)], r, p, func(format string, args ...any) {
			mu.Lock()
			defer mu.Unlock()
			fmt.Fprintf(progress, "%-12s %s\n", r.name, fmt.Sprintf(format, args...))
		})
	}
	for i, r := range results {
		room <- struct{}{}
		if ctx.Err() != nil {
			r.stopped = true
			<-room
			continue
		}
		running.Go(func() {
			defer func() { <-room }()
			one(i, r)
		})
	}
	running.Wait()
	for i, r := range results {
		if first := r.word(); ctx.Err() == nil && (first == "busy" || first == "FAIL" && o.again) {
			before := r.faults
			if one(i, r); first == "FAIL" {
				r.note("failed at first: %s", strings.Join(before, "; "))
			}
		}
	}
	return results
}

// one runs a scenario on a goroutine of its own, which the lab can end at any point.
func (o *options) one(ctx context.Context, s scenario, r *result, p *programs, progress func(string, ...any)) {
	began := time.Now()
	l := &lab{done: ctx.Done(), began: began, programs: p, progress: progress, logFile: func(replica string) string { return o.logFile(r.name, replica) }}
	stopMeasuring := command.MeasureLag(50 * time.Millisecond)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		defer l.close()
		l.open()
		s.run(l)
		l.nobodyCrashed()
	}()
	<-ended
	r.stopped = l.broken != nil && ctx.Err() != nil
	if l.broken != nil {
		l.faults = append(l.faults, "the lab does not work: "+l.broken.Error())
	}
	r.verdict, r.took, r.busy, r.warnings = l.verdict, time.Since(began), tooBusy(stopMeasuring()), nil
	if r.word() == "FAIL" || r.word() == "busy" {
		r.warnings = warnings(l.replicas)
	}
	progress("%5.1f s  %s", r.took.Seconds(), r.word())
}

var (
	level  = regexp.MustCompile(`^time=\S+ level=(WARN|ERROR) msg=`)
	varies = regexp.MustCompile(`[0-9a-f]{6,}|\d+(\.\d+)*(:\d+)?(ms|µs|s)?`)
)

// warnings are the replicas' warnings and errors, those most frequent first. Lines that differ in
// numbers only count as the same.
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
