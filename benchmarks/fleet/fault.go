package main

import (
	"net/http"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
)

// serviceTime is how long the server takes for each response, including an error.
const serviceTime = 5 * time.Millisecond

// A fault is a value of the flag -fault.
type fault struct {
	name  string
	title string // for tables and charts
	trial.Fault
}

func (f fault) String() string { return f.name }

var faults = []fault{
	{"500", "500 or INTERNAL", failing(http.StatusInternalServerError, 1)},
	{"503", "503 or UNAVAILABLE", failing(http.StatusServiceUnavailable, 1)},
	{"refused", "connections refused", trial.Fault{Refuses: true}},
	{"hang", "requests hang", trial.Fault{Hangs: true}},
	{"flaky", "half of the requests fail", failing(http.StatusServiceUnavailable, 0.5)},
}

func failing(status int, ratio float64) trial.Fault {
	return trial.Fault{Status: status, ErrorRatio: ratio, ErrorLatency: serviceTime}
}
