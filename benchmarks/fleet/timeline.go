package main

import (
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
)

// A timeline has one value for each second of a trial.
type timeline [trialEnd / time.Second]float64

// count adds an event, unless it follows the end of the trial.
func (l *timeline) count(at time.Duration) {
	if at < trialEnd {
		l[at/time.Second]++
	}
}

// A course describes a trial over time.
type course struct {
	requests  timeline // by their arrival at the server
	successes timeline // by the start of the call
}

func newCourse(outcomes []trial.Outcome, requests []trial.Request) course {
	var c course
	for _, r := range requests {
		c.requests.count(r.At)
	}
	for _, o := range outcomes {
		if !o.Failed {
			c.successes.count(o.At)
		}
	}
	return c
}
