package simbreaker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

// trace is a history to play on two machines. It is data, so that rapid can draw and shrink it, and
// so that the same trace can be played on a faulty machine.
type trace struct {
	Config  Config
	Born    time.Duration  // the stand-in's time when both machines are created
	Alone   bool           // there is no cluster
	Watched bool           // State is compared after every step
	Before  []model.Advice // advice that is published before the machines are created
	Steps   []step
}

// step is one event. It uses only the fields that belong to its Do.
type step struct {
	Do      what
	Result  result        // of call and land
	Times   int           // of call
	Attempt int           // of call and begin: its number
	Once    bool          // of call and begin: use Allow, if the machine supports it
	Which   int           // of land
	Wait    time.Duration // of wait; of edge, from it
	Advice  model.Advice  // of publish; Tag and Generation follow from the previous advice
}

func (s step) String() string {
	switch s.Do {
	case call:
		return fmt.Sprintf("call %d times, attempt %d, ending in %v", s.Times, s.Attempt, s.Result.Err)
	case begin:
		return fmt.Sprintf("begin attempt %d", s.Attempt)
	case land:
		return fmt.Sprintf("land %d, ending in %v", s.Which, s.Result.Err)
	case wait:
		return fmt.Sprintf("wait %v", s.Wait)
	case edge:
		return fmt.Sprintf("wait for edge %d and %v", s.Which, s.Wait)
	case publish:
		return fmt.Sprintf("publish admit ratio %.3g, retries %v, by %v, lately %v, told %v, others fare well %v",
			s.Advice.AdmitRatio.Float(), s.Advice.Mode, s.Advice.Source, s.Advice.RecentlyCoordinated, s.Advice.Advisory, s.Advice.HealthyUntil > 0)
	case probeEarly:
		return "hasten"
	default:
		return "look"
	}
}

type what uint8

const (
	call       what = iota // makes attempts that take no time
	begin                  // begins an attempt, which land ends
	land                   // ends an attempt
	wait                   // lets time pass
	edge                   // lets time pass until the machine is about to change
	publish                // changes the advice
	probeEarly             // makes an open machine allow the next attempt
	look                   // compares State
)

// result says how an attempt ends: what the guarded function does, and the outcome that this means.
type result struct {
	Err     error
	Outcome model.Outcome
}

var (
	errDown  = errors.New("down")
	errPanic = errors.New("panic")
)

var (
	success = result{nil, model.Success}
	failure = result{errDown, model.Failure}
	timeout = result{context.DeadlineExceeded, model.Slow}
	results = []result{
		success, success, failure, failure, failure, failure, timeout,
		{errPanic, model.Failure},
		{breaker.Neutral(errDown), model.Neutral},
	}
)

// advices are the kinds of advice that a cluster may publish. The number of fresh verdicts is
// drawn.
var advices = []model.Advice{
	{AdmitRatio: model.AdmitAll}, {AdmitRatio: model.AdmitAll}, {AdmitRatio: model.AdmitAll}, {AdmitRatio: model.AdmitAll},
	{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio, Source: inspect.SourceCluster},
	{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster},
	{AdmitRatio: model.AdmitAll, Source: inspect.SourceOperator},
	{AdmitRatio: model.RatioOf(.6), Mode: inspect.RetryNone, Source: inspect.SourceCluster},
	{AdmitRatio: model.RatioOf(.05), Mode: inspect.RetryNone, Source: inspect.SourceCluster},
	{AdmitRatio: 0, Mode: inspect.RetryNone, Source: inspect.SourceOperator},
}

func drawConfig(t *rapid.T, openTimes []time.Duration) Config {
	return Config{
		// The last three rolling windows have an eleventh bucket.
		Window: rapid.SampledFrom([]time.Duration{
			0, time.Second, 10 * time.Millisecond, 3300 * time.Millisecond,
			time.Second + 7, 10*time.Second - 1, 10*time.Millisecond + 9,
		}).Draw(t, "window"),
		OpenTimeout:         rapid.SampledFrom(openTimes).Draw(t, "open timeout"),
		MinRequests:         rapid.SampledFrom([]int{3, 1, 2, 5, 12, 0, -1}).Draw(t, "min requests"),
		FailureRatio:        rapid.SampledFrom([]float64{.5, .2, 1. / 3, 1, 0}).Draw(t, "ratio"),
		ConsecutiveFailures: rapid.SampledFrom([]int{2, 1, 3, 4, 6, 0, -1}).Draw(t, "in a row"),
	}
}

func drawTrace(t *rapid.T, sub subject) trace {
	tr := trace{
		Config:  drawConfig(t, sub.openTime),
		Born:    rapid.SampledFrom([]time.Duration{0, 0, 123456789, -time.Second, time.Hour}).Draw(t, "born"),
		Alone:   rapid.IntRange(0, 4).Draw(t, "alone") == 4,
		Watched: rapid.IntRange(0, 2).Draw(t, "watched") == 2,
	}
	if tr.Config.MinRequests < 0 && tr.Config.ConsecutiveFailures < 0 {
		tr.Alone = false // Otherwise the configuration would be invalid.
	}
	// Without an OpenTimeout a breaker probes early (rule 7). That hides its jitter from the test, and
	// gobreaker cannot do it.
	tr.Config.OpenTimeout = tr.Config.rules().OpenTimeout
	tr.Alone = tr.Alone || sub.jitter == jitterNone
	kinds := []what{call, call, call, begin, begin, begin, land, land, land, wait, wait, edge, edge, edge, look, publish, publish}
	if tr.Alone {
		kinds = kinds[:len(kinds)-2]
	}
	if sub.jitter != jitterNone { // gobreaker itself has no early probes
		kinds = append(kinds, probeEarly, probeEarly)
	}
	if !tr.Alone {
		for range rapid.IntRange(0, sub.before).Draw(t, "before") {
			tr.Before = append(tr.Before, drawAdvice(t))
		}
	}
	most := rapid.SampledFrom([]int{8, 60, 250}).Draw(t, "most") // a plain range would draw mostly short traces
	for range rapid.IntRange(most/2, most).Draw(t, "steps") {
		tr.Steps = append(tr.Steps, drawStep(t, rapid.SampledFrom(kinds).Draw(t, "do")))
	}
	return tr
}

func drawStep(t *rapid.T, do what) step {
	s := step{Do: do}
	switch do {
	case call:
		s.Times = rapid.SampledFrom([]int{1, 1, 1, 2, 3, 9, 21}).Draw(t, "times")
	case land:
		s.Which = rapid.IntRange(0, 5).Draw(t, "which")
	case wait:
		s.Wait = rapid.SampledFrom([]time.Duration{
			time.Millisecond, 1, 3, 12, time.Second / 10, 330 * time.Millisecond, time.Second,
			1900 * time.Millisecond, 2 * time.Second, 7 * time.Second, 11 * time.Second, 40 * time.Second,
		}).Draw(t, "wait")
	case edge:
		s.Wait = time.Duration(rapid.IntRange(-1, 1).Draw(t, "off"))
		s.Which = rapid.IntRange(0, 2).Draw(t, "which")
	case publish:
		s.Advice = drawAdvice(t)
	}
	if do == call || do == land {
		s.Result = rapid.SampledFrom(results).Draw(t, "result")
	}
	if do == call || do == begin {
		s.Attempt = rapid.SampledFrom([]int{1, 1, 2}).Draw(t, "attempt")
		s.Once = rapid.Bool().Draw(t, "once")
	}
	return s
}

func drawAdvice(t *rapid.T) model.Advice {
	a := rapid.SampledFrom(advices).Draw(t, "advice")
	a.RecentlyCoordinated = rapid.Bool().Draw(t, "lately")
	a.Advisory = a.Source != inspect.SourceOperator && rapid.IntRange(0, 2).Draw(t, "told") == 2
	if rapid.IntRange(0, 3).Draw(t, "others fare well") == 3 {
		a.FreshVerdicts, a.HealthyFrom, a.HealthyUntil = 2, math.MinInt64, math.MaxInt64
	}
	return a
}
