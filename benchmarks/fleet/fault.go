package main

import (
	"math"
	"net/http"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
)

const (
	// serviceTime is how long an unlimited server takes for each response, including an error.
	serviceTime = 5 * time.Millisecond

	tightServiceTime = 50 * time.Millisecond // of a tight server, before its workers are rounded
	tightUtilization = 0.75                  // share of a tight server's capacity that the usual calls take
)

// A fault is a value of the flag -fault.
type fault struct {
	name  string
	title string // for tables and charts
	trial.Fault
	capacity func(rate float64) trial.Capacity // of the server, for a fleet's calls per second
}

func (f fault) String() string { return f.name }

var faults = []fault{
	{"500", "500 or INTERNAL", failing(http.StatusInternalServerError, 1), unlimited},
	{"503", "503 or UNAVAILABLE", failing(http.StatusServiceUnavailable, 1), unlimited},
	{"refused", "connections refused", trial.Fault{Refuses: true}, unlimited},
	{"hang", "requests hang", trial.Fault{Hangs: true}, unlimited},
	{"flaky", "half of the requests fail", failing(http.StatusServiceUnavailable, 0.5), unlimited},
	{"hang-tight", "requests hang at a server with little spare capacity", trial.Fault{Hangs: true}, tight},
	{"hang-drop", "requests hang and are dropped", trial.Fault{Drops: true}, unlimited},
}

func failing(status int, ratio float64) trial.Fault {
	return trial.Fault{Status: status, ErrorRatio: ratio, ErrorLatency: serviceTime}
}

func unlimited(float64) trial.Capacity { return trial.Capacity{ServiceTime: serviceTime} }

// tight returns the capacity that rate keeps busy at tightUtilization. The number of workers is an
// integer, so the service time makes up for the rounding.
func tight(rate float64) trial.Capacity {
	maxRPS := rate / tightUtilization
	workers := max(math.Round(maxRPS*tightServiceTime.Seconds()), 1)
	return trial.Capacity{Workers: int(workers), ServiceTime: time.Duration(workers * float64(time.Second) / maxRPS)}
}
