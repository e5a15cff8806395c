package main

import (
	"math"
	"slices"
)

// figures are the values that the tables and the chart show for a trial.
type figures struct {
	course

	onsetRequests     float64
	laterRate         float64 // requests per second
	retries           float64
	recovery          float64 // in seconds; +Inf if the fleet has not recovered
	failed, succeeded float64 // in percent of the calls; NaN if there are none
}

// medians returns the median of each figure, so the figures may come from different runs.
func medians(runs ...result) figures {
	of := func(figure func(result) float64) float64 {
		values := make([]float64, len(runs))
		for i, r := range runs {
			values[i] = figure(r)
		}
		return median(values)
	}
	var c course
	for second := range c.requests {
		c.requests[second] = of(func(r result) float64 { return r.requests[second] })
		c.successes[second] = of(func(r result) float64 { return r.successes[second] })
	}
	return figures{
		course:        c,
		onsetRequests: of(func(r result) float64 { return float64(r.onsetRequests) }),
		laterRate:     of(result.laterRate),
		retries:       of(func(r result) float64 { return float64(r.retries) }),
		recovery:      of(result.recoverySeconds),
		failed:        of(func(r result) float64 { return r.percentOfCalls(r.calls - r.succeeded) }),
		succeeded:     of(func(r result) float64 { return r.percentOfCalls(r.succeeded) }),
	}
}

// median returns the middle value, or the mean of the two middle values. It ignores NaN, and
// returns NaN if no other value remains.
func median(values []float64) float64 {
	values = slices.DeleteFunc(slices.Sorted(slices.Values(values)), math.IsNaN)
	n := len(values)
	if n == 0 {
		return math.NaN()
	}
	return (values[(n-1)/2] + values[n/2]) / 2
}
