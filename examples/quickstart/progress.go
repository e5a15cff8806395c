package main

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// progressInterval is the time between two lines of progress.
const progressInterval = time.Second

// progress prints the state of each strategy during the incident.
type progress struct {
	w        io.Writer
	interval time.Duration
}

// begin prints an introduction, and the header of the table that show continues.
func (p *progress) begin(runs []*run, s settings) {
	fmt.Fprintf(p.w, `%d clients send %.0f requests per second to a server with a capacity of %.0f.
After %g s, the server stalls for %g s. %d strategies make the same calls,
each to its own server:

`, s.members, s.load*s.capacity, s.capacity, s.stallAt.Seconds(), s.stall.Seconds(), len(runs))
	head := fmt.Sprintf("%14s", "")
	for _, r := range runs {
		fmt.Fprintf(p.w, "  %-14s %s\n", r.title, r.about)
		head += fmt.Sprintf("%16s", r.title)
	}
	fmt.Fprintf(p.w, "\nRequests per second at the server, and the share of calls that succeed:\n\n%s\n", head)
}

// show writes a line about the last second.
func (p *progress) show(runs []*run, s settings, now time.Duration) {
	phase := ""
	switch middle := now - time.Second/2; {
	case middle >= s.stallAt+s.stall:
		phase = "is back"
	case middle >= s.stallAt:
		phase = "STALLS"
	}
	var line strings.Builder
	fmt.Fprintf(&line, "%3.0f s  %-7s", now.Seconds(), phase)
	for _, r := range runs {
		rate, ok := r.recent(now)
		fmt.Fprintf(&line, "%9.0f  %3.0f %%", rate, 100*ok)
	}
	fmt.Fprintln(p.w, line.String())
}

// note prints an event on a separate line.
func (p *progress) note(format string, args ...any) { fmt.Fprintf(p.w, format+"\n", args...) }

// recent describes the last second: the requests that reached the server, and the share of the
// calls that ended in success.
func (r *run) recent(now time.Duration) (rate, ok float64) {
	const window = time.Second
	rate = float64(testbed.Count(r.queue.Arrived(), now-window, now))
	r.mu.Lock()
	defer r.mu.Unlock()
	ended, good := 0.0, 0.0
	for i := len(r.calls) - 1; i >= 0 && r.calls[i].due > now-6*window; i-- {
		if c := &r.calls[i]; c.done > now-window {
			ended++
			if c.ok {
				good++
			}
		}
	}
	return rate, good / max(ended, 1)
}
