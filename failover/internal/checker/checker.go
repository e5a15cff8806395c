// Package checker runs the health checks of a group, whether it is active/passive or not. It owns
// the goroutines and the log lines, and package healthcheck makes the decisions.
package checker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/redact"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck/checklink"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
	"github.com/murmuration-go/murmuration/internal/monitor"
)

// setupTime is how long a program may take to create its transport before a check that cannot run
// is reported.
const setupTime = 10 * time.Second

// allFailingTime is how long all endpoints must fail their check before that is reported.
const allFailingTime = 3 * time.Second

// Config connects a Checker to its group. The functions run on the Checker's goroutine.
type Config struct {
	Service string
	Link    checklink.Link // nil if the results are not shared; the Checker closes it
	Log     monitor.Logger // may be nil

	Plan    func() Plan         // called every healthcheck.Tick
	Checked func(Target, error) // receives each result of this process; may be nil
	Apply   func()              // called after each Plan, and when Failing has changed

	// Misconfigured logs a problem of the check itself, even if Log is nil.
	Misconfigured func(level slog.Level, text string, cause error)
}

// Plan says what to check at present.
type Plan struct {
	Targets           []Target
	Interval, Timeout time.Duration
	Standalone        bool // do not use the Link
}

// Target is an endpoint with its check.
type Target struct {
	Name    string
	Address string // results are shared and kept only while this is the same too
	Local   bool   // the server is on this machine, so results are not shared
	Check   func(context.Context) error
}

// Failure describes an endpoint that fails its check.
type Failure struct {
	Endpoint string
	Problem  string // empty if other members have decided
}

// Checker drives a healthcheck.Machine.
type Checker struct {
	config   Config
	stop     context.CancelFunc
	returned chan healthcheck.Result
	failing  atomic.Pointer[[]Failure]

	// Only the goroutine of run uses these.
	machine  healthcheck.Machine
	input    healthcheck.Input
	targets  []Target // in the order of input.Endpoints
	nextPlan time.Duration
	started  time.Duration

	someUsableAt time.Duration // when an endpoint last did not fail its check
	warned       struct{ noTransport, unsupported, allFailing bool }
}

// Start returns a Checker that runs until Stop.
func Start(config Config) *Checker {
	ctx, stop := context.WithCancel(context.Background())
	now := clock.Now()
	c := &Checker{config: config, stop: stop, returned: make(chan healthcheck.Result), started: now, nextPlan: now, someUsableAt: now}
	c.failing.Store(new([]Failure))
	go c.run(ctx)
	return c
}

// Stop cancels the checks. It does not wait for them, because a check may ignore its context or be
// the caller. On a nil Checker it does nothing.
func (c *Checker) Stop() {
	if c != nil {
		c.stop()
	}
}

// Failing returns the endpoints that fail their check, which are none for a nil Checker. Do not
// modify the result.
func (c *Checker) Failing() []Failure {
	if c == nil {
		return nil
	}
	return *c.failing.Load()
}

// Fails reports whether an endpoint is among the failures.
func Fails(failures []Failure, endpoint string) bool {
	return slices.ContainsFunc(failures, func(f Failure) bool { return f.Endpoint == endpoint })
}

func (c *Checker) run(ctx context.Context) {
	var inbox <-chan *healthcheck.Report
	if link := c.config.Link; link != nil {
		defer link.Close()
		inbox = link.Inbox()
	}
	timer := time.NewTimer(healthcheck.Tick)
	defer timer.Stop()
	for ctx.Err() == nil {
		timer.Reset(c.step(ctx) - clock.Now())
		select {
		case <-ctx.Done():
		case <-timer.C:
		case r := <-c.returned:
			c.machine.Returned(r)
		case r := <-inbox:
			c.machine.Deliver(clock.Now(), r)
		}
	}
}

// step advances the machine, carries out its output, and returns when the next step is due.
func (c *Checker) step(ctx context.Context) time.Duration {
	replan := clock.Now() >= c.nextPlan
	if replan {
		c.plan()
	}
	out := c.machine.Step(clock.Now(), c.input)
	for _, key := range out.Start {
		go c.check(ctx, key, c.target(key))
	}
	for _, r := range out.Results {
		c.passOn(r)
	}
	was, is := c.Failing(), c.describe(out.Failing)
	if replan || !slices.Equal(was, is) {
		c.failing.Store(&is)
		c.config.Apply()
	}
	if len(out.Report) > 0 {
		c.config.Link.Send(out.Report)
	}
	c.logChanges(ctx, was, is)
	c.warnIfAllFail(is)
	return min(out.Next, c.nextPlan)
}

func (c *Checker) plan() {
	p := c.config.Plan()
	c.targets = p.Targets
	c.nextPlan = clock.Now() + healthcheck.Tick
	c.input = healthcheck.Input{Endpoints: c.input.Endpoints[:0], Interval: p.Interval, Timeout: p.Timeout}
	for _, t := range p.Targets {
		key := healthcheck.KeyOf(t.Name, t.Address)
		c.input.Endpoints = append(c.input.Endpoints, key)
		if t.Local {
			c.input.Local = append(c.input.Local, key)
		}
	}
	if c.config.Link != nil && !p.Standalone {
		c.input.Ranking = c.config.Link.Ranking()
	}
}

// target returns the zero Target if the endpoint has left the plan.
func (c *Checker) target(key healthcheck.Key) Target {
	if i := slices.Index(c.input.Endpoints, key); i >= 0 {
		return c.targets[i]
	}
	return Target{}
}

var errExited = errors.New("the check has ended its goroutine")

// check runs one check. A panic is a failure, since no caller could recover from it, and it would
// end one replica after the other as they take over the checks.
func (c *Checker) check(ctx context.Context, key healthcheck.Key, t Target) {
	err := errExited
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the check has panicked: %v", p)
		}
		select {
		case c.returned <- healthcheck.Result{Endpoint: key, Err: err}:
		case <-ctx.Done():
		}
	}()
	err = t.Check(ctx)
}

// passOn gives a result to the group.
func (c *Checker) passOn(r healthcheck.Result) {
	if c.config.Checked != nil {
		c.config.Checked(c.target(r.Endpoint), r.Err)
	}
	if errors.Is(r.Err, healthcheck.ErrCannotRun) {
		c.warnCannotRun(r)
	}
}

// warnCannotRun reports each lasting reason for which a check cannot run, once.
func (c *Checker) warnCannotRun(r healthcheck.Result) {
	switch {
	case errors.Is(r.Err, healthcheck.ErrRejected) && !c.warned.unsupported:
		c.warned.unsupported = true
		name := publicname.Of(c.config.Service, c.target(r.Endpoint).Name)
		c.config.Misconfigured(slog.LevelWarn, "failover: "+c.config.Service+": "+name+" does not support the health check", errors.New(redact.Error(r.Err)))
	case clock.Now()-c.started < setupTime: // The program may yet create its transport.
	case errors.Is(r.Err, ErrNoTransport) && !c.warned.noTransport:
		c.warned.noTransport = true
		c.config.Misconfigured(slog.LevelError, "failover: "+c.config.Service+" has no health checks", r.Err)
	}
}

// warnIfAllFail reports a check that fails at every endpoint, once for each time that it does.
func (c *Checker) warnIfAllFail(failing []Failure) {
	now := clock.Now()
	if len(failing) == 0 || len(failing) < len(c.targets) {
		c.someUsableAt = now
		c.warned.allFailing = false
		return
	}
	if c.warned.allFailing || now-c.someUsableAt < allFailingTime {
		return
	}
	c.warned.allFailing = true
	text := "failover: " + c.config.Service + ": the health check fails at all endpoints; unless they are down, correct the check or its credentials"
	c.config.Misconfigured(slog.LevelWarn, text, errors.New(failing[0].String()))
}

func (c *Checker) describe(failing []healthcheck.Result) (list []Failure) {
	for _, r := range failing {
		f := Failure{Endpoint: c.target(r.Endpoint).Name}
		if r.Err != nil {
			f.Problem = fmt.Sprintf("%.256s", redact.Error(r.Err))
		}
		list = append(list, f)
	}
	return list
}

func (f Failure) String() string {
	if f.Problem == "" {
		return publicname.Of("", f.Endpoint) + " fails its health check at other replicas"
	}
	return publicname.Of("", f.Endpoint) + " fails its health check: " + f.Problem
}

func (c *Checker) logChanges(ctx context.Context, was, is []Failure) {
	if c.config.Log == nil {
		return
	}
	write := func(level slog.Level, endpoint, status, text string) {
		c.config.Log.LogAttrs(ctx, level, "failover: "+c.config.Service+": "+text,
			slog.String("service", c.config.Service), slog.String("endpoint", publicname.Of(c.config.Service, endpoint)), slog.String("health_check", status))
	}
	for _, f := range is {
		if !Fails(was, f.Endpoint) {
			write(slog.LevelWarn, f.Endpoint, "failing", f.String())
		}
	}
	for _, f := range was {
		if !Fails(is, f.Endpoint) && slices.ContainsFunc(c.targets, func(t Target) bool { return t.Name == f.Endpoint }) {
			write(slog.LevelInfo, f.Endpoint, "passing", publicname.Of("", f.Endpoint)+" no longer fails its health check")
		}
	}
}
