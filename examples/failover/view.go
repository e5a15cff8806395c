package main

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A view prints the progress of the incident, one line per second. A nil view prints nothing.
type view struct{ w io.Writer }

func (v *view) note(format string, args ...any) {
	if v != nil {
		fmt.Fprintf(v.w, format+"\n", args...)
	}
}

// watch prints the progress of a fleet until finished is closed.
func (v *view) watch(f *fleet, finished <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			if v != nil {
				v.show(f, time.Since(f.log.start))
			}
		case <-finished:
			return
		}
	}
}

// show prints a line about the second before now.
func (v *view) show(f *fleet, now time.Duration) {
	name := "draining"
	for _, p := range f.phases() {
		if now >= p.from && now < p.to {
			name = p.name
		}
	}
	second := phase{from: now - time.Second, to: now}
	calls := slices.DeleteFunc(f.log.all(), func(c call) bool { return c.ended == 0 || !second.contains(c.ended) })
	sinceStart := phase{to: now}
	line := fmt.Sprintf("%5.1f s  %-16s", now.Seconds(), name)
	for i, z := range f.zones {
		var completed []time.Duration
		for _, work := range z.Busy() {
			completed = append(completed, work.To)
		}
		capacity := 0.0
		if state := z.StateAt(now); !state.Down() {
			capacity = z.Capacity * state.Share
		}
		line += fmt.Sprintf(" | %s: %3d requests, capacity %3.0f, served %3d, users' calls ok %3.0f %%",
			z.name, testbed.Count(z.Arrived(), second.from, now), capacity,
			testbed.Count(completed, second.from, now), 100*count(calls, i, sinceStart).Goodput)
	}
	a, b := count(calls, 0, sinceStart), count(calls, 1, sinceStart)
	v.note("%s | spillover %3d, refused %3d, admit ratio of a %.2f",
		line, a.Diverted, a.Refused+b.Refused, f.members[0].state().AdmitRatio)
}
