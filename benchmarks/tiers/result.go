//go:build linux

package main

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"time"

	"google.golang.org/grpc/status"
)

// A result describes one client in one trial, without the warm-up.
type result struct {
	requests, failed int
	failedButWritten int // writes that are in the database although their request failed
	duplicates       int // rows beyond the first of each write
	cpu              [tierCount]time.Duration
}

// count adds outcomes to the result. bookings has the number of rows for each key.
func (r *result) count(outcomes []outcome, bookings map[int64]int) {
	for _, o := range outcomes {
		r.requests++
		if o.err != nil {
			r.failed++
		}
		if o.method != writeMethod || bookings[o.key] == 0 {
			continue
		}
		r.duplicates += bookings[o.key] - 1
		if o.err != nil {
			r.failedButWritten++
		}
	}
}

// logOutcomes writes a line for each request to a file in dir, unless dir is empty.
func logOutcomes(dir string, start time.Time, outcomes []outcome) error {
	if dir == "" {
		return nil
	}
	text := bytes.NewBufferString("time\tarrival_ms\tlatency_ms\tmethod\tcode\terror\n")
	for _, o := range outcomes {
		s := status.Convert(o.err)
		fmt.Fprintf(text, "%s\t%d\t%d\t%s\t%s\t%q\n", start.Add(o.at).Format("15:04:05.000"),
			o.at.Milliseconds(), o.latency.Milliseconds(), path.Base(o.method), s.Code(), s.Message())
	}
	return os.WriteFile(filepath.Join(dir, "requests.tsv"), text.Bytes(), 0o644)
}
