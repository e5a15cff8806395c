package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/breaker"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestSoak runs a short soak.
func TestSoak(t *testing.T) {
	if testing.Short() {
		t.Skip("takes 40 seconds or so")
	}
	var out, log strings.Builder
	err := run(t.Context(), strings.Fields("-for 20s -members 5 -seed 4 -json"), &out, &log)
	t.Log(log.String())
	if err != nil {
		t.Fatal(err)
	}
	var s summary
	if err := json.Unmarshal([]byte(out.String()), &s); err != nil {
		t.Fatal(err)
	}
	if len(s.Faults) == 0 || s.Calls < 500 || 2*s.Good < s.Calls || s.Services["web"].First == 0 || s.Services["rpc"].First == 0 || len(s.Checkpoints) < 2 {
		t.Errorf("%+v", s)
	}
}

func TestFlags(t *testing.T) {
	err := run(t.Context(), strings.Fields("-for 1s -members 2 -rate 0 more"), io.Discard, io.Discard)
	if err == nil {
		t.Fatal("accepted")
	}
	for _, part := range []string{"-for", "-members", "-rate", `"more"`} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%s is not named in: %v", part, err)
		}
	}
	if err := run(t.Context(), []string{"-h"}, io.Discard, io.Discard); !errors.Is(err, flag.ErrHelp) {
		t.Errorf("-h: %v", err)
	}
}

// TestInterrupted checks that an interrupted run ends promptly and leaks nothing.
func TestInterrupted(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	var out strings.Builder
	if err := run(ctx, nil, &out, io.Discard); err == nil || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("%v", err)
	}
	if !strings.Contains(out.String(), "violations: 0") {
		t.Errorf("no summary: %s", out.String())
	}
}

// TestSameSeedSameFaults checks that the seed determines the faults.
func TestSameSeedSameFaults(t *testing.T) {
	draw := func(seed uint64) (l []string) {
		f := &fleet{settings: settings{members: 6, seed: seed}, zones: []*zone{{name: "a"}, {name: "b"}}}
		for range f.settings.members {
			f.add("a")
		}
		rng := rand.New(rand.NewPCG(seed, 3))
		for range 5 {
			for _, k := range some(rng, kinds, len(kinds)) {
				what, _ := k.draw(f, rng)
				l = append(l, what)
			}
		}
		return l
	}
	if a := draw(1); !slices.Equal(a, draw(1)) || slices.Equal(a, draw(2)) {
		t.Errorf("%q", a)
	}
}

// TestBudgetAudit checks that the audit accepts what the budget allows in any period, and detects
// anything more.
func TestBudgetAudit(t *testing.T) {
	over := 0.
	b := newBudgetAudit(time.Now(), func(by float64) { over = by })
	b.joins()
	call := func(retries int, paid bool) {
		_, e := b.begin(t.Context())
		defer e.end()
		e.attempt()
		for range retries {
			if paid {
				e.wait()
			}
			e.attempt()
		}
	}
	for range 10 {
		for range 9 {
			call(0, false)
		}
		call(1, false) // the earned retry
	}
	call(bucketSize+slack-1, false) // the reserve, less the token that the first of those ten calls took
	if over != 0 {
		t.Fatalf("%v over", over)
	}
	for range 100 { // Tokens earned while the bucket is full are lost.
		call(0, false)
	}
	call(bucketSize+slack+1, false)
	if over <= 0 || over > 1.01 {
		t.Errorf("%v over", over)
	}

	over = 0
	b = newBudgetAudit(time.Now(), func(by float64) { over = by })
	b.joins()
	var waiting []*entry
	for range 50 {
		_, e := b.begin(t.Context())
		e.attempt()
		e.wait()
		waiting = append(waiting, e)
	}
	b.change(func() { b.low = b.x() + bucketSize + float64(b.waiting) }) // A period begins here.
	for _, e := range waiting {
		e.attempt() // paid for earlier
		e.end()
	}
	if over != 0 || b.waiting != 0 {
		t.Errorf("%v over, %d waiting", over, b.waiting)
	}
	_, e := b.begin(t.Context())
	e.diverts()
	e.attempt()
	if c := b.counts(); c.Diverted != 1 || c.First != 50 || c.Retries != 50 {
		t.Errorf("%+v", c)
	}
}

// TestExplained checks that every incomplete explanation is detected.
func TestExplained(t *testing.T) {
	whole := breaker.Evidence{Steward: "s", Reporters: 2, Failures: 5, Outcomes: 9}
	order := &breaker.Override{Author: "ada", Reason: "the deploy"}
	if err := errors.Join(explained(breaker.SourceLocal, 0, &whole, nil), explained(breaker.SourceCluster, time.Second, &whole, nil),
		explained(breaker.SourceOperator, time.Hour, &breaker.Evidence{}, order)); err != nil {
		t.Error(err)
	}
	for i, err := range []error{
		explained(breaker.SourceLocal, -1, &whole, nil),
		explained(breaker.SourceLocal, 0, &breaker.Evidence{Reporters: 1}, nil),
		explained(breaker.SourceCluster, 0, &breaker.Evidence{Reporters: 2, Outcomes: 9}, nil),
		explained(breaker.SourceCluster, time.Minute, &whole, nil),
		explained(breaker.SourceOperator, 0, &whole, nil),
		explained(breaker.SourceOperator, 0, &whole, &breaker.Override{Author: "ada"}),
	} {
		if err == nil {
			t.Errorf("%d passes", i)
		}
	}
}

// TestTrend checks that growth is distinguished from noise.
func TestTrend(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	points := func(slope float64) (l []checkpoint) {
		for i := range 20 {
			l = append(l, checkpoint{At: float64(i), HeapMB: 10 + slope*float64(i) + rng.Float64()})
		}
		return l
	}
	heap := func(c checkpoint) float64 { return c.HeapMB }
	if flatly, ok := fit(points(0), heap); !ok || flatly.grows() {
		t.Errorf("flat: %+v", flatly)
	}
	spikes := points(0)
	spikes[17].HeapMB, spikes[18].HeapMB = 14, 14
	if flatly, ok := fit(spikes, heap); !ok || flatly.grows() {
		t.Errorf("flat but for two readings: %+v", flatly)
	}
	if steep, ok := fit(points(.3), heap); !ok || !steep.grows() {
		t.Errorf("grows: %+v", steep)
	}
	if _, ok := fit(points(0)[:minCheckpoints], heap); ok {
		t.Error("too few points are taken for enough")
	}
}
