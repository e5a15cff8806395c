package failover_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func passesCheck(context.Context, failover.Endpoint) error { return nil }

// writeWhileDown writes five times a second for d, while a server refuses connections. It returns
// the server that has accepted the last write, or "" if none has accepted any.
func writeWhileDown(t *testing.T, g *failover.Group, down string, d time.Duration) (last string) {
	for end := time.Now().Add(d); time.Now().Before(end); synctest.Sleep(200 * time.Millisecond) {
		_ = g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
			if e.Name == down {
				return errUnreached
			}
			last = e.Name
			return nil
		})
	}
	return last
}

// The old primary returns, and then the new one goes down. Only a group that has asked for it writes
// to the old primary again.
func TestReturnToTheOldPrimaryMustBeAskedFor(t *testing.T) {
	for name, c := range map[string]struct {
		mode      failover.ActivePassive
		writesTo  string
		explained string
	}{
		"a health check":           {failover.ActivePassive{HealthCheck: passesCheck}, "", "one-way (the default)"},
		"OneWay":                   {failover.ActivePassive{OneWay: true, HealthCheck: passesCheck}, "", "one-way (OneWay)"},
		"OneWay and FailbackAfter": {failover.ActivePassive{OneWay: true, FailbackAfter: time.Second, HealthCheck: passesCheck}, "", "one-way (OneWay)"},
		"TwoWay":                   {failover.ActivePassive{TwoWay: true}, "a", "two-way (TwoWay)"},
		"FailbackAfter":            {failover.ActivePassive{FailbackAfter: time.Hour, HealthCheck: passesCheck}, "a", "two-way (FailbackAfter)"},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a", "b"), ActivePassive: &c.mode})
				defer g.Close()
				writeWhileDown(t, g, "", time.Second)
				if got := writeWhileDown(t, g, "a", time.Minute); got != "b" {
					t.Fatalf("while a is down, writes go to %q", got)
				}
				synctest.Sleep(2 * time.Minute)
				if got := writeWhileDown(t, g, "b", 2*time.Minute); got != c.writesTo {
					t.Errorf("while b is down, writes go to %q, want %q", got, c.writesTo)
				}
				if x := g.Explain(); !strings.Contains(x.Policy, "\nswitching: "+c.explained) {
					t.Errorf("the explanation lacks %q:\n%v", c.explained, x)
				}
			})
		})
	}
}

func TestOneWayNeedsACheck(t *testing.T) {
	check := failover.HealthCheck{Check: passesCheck}
	for name, c := range map[string]failover.Config{
		"the zero value":    {ActivePassive: &failover.ActivePassive{}},
		"OneWay":            {ActivePassive: &failover.ActivePassive{OneWay: true}},
		"checks turned off": {ActivePassive: &failover.ActivePassive{}, HealthCheck: failover.HealthCheck{Check: passesCheck, Interval: -1}},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			c.Endpoints = grouptest.Named("a", "b")
			g := grouptest.New(t, failover.Config{Endpoints: c.Endpoints, ActivePassive: c.ActivePassive, HealthCheck: check})
			defer g.Close()
			_, byNew := failover.New("db", c)
			for _, err := range []error{byNew, c.Validate(), g.Reconfigure(c), g.Route("reports").Reconfigure(c)} {
				if text := fmt.Sprint(err); !strings.Contains(text, "ErrStandby") || !strings.Contains(text, "TwoWay") {
					t.Errorf("%s: got %v, want both remedies", name, err)
				}
			}
		})
	}
}

// Nobody promotes the standby while the primary restarts.
func TestRestartDoesNotDeposeThePrimary(t *testing.T) {
	for name, check := range map[string]failover.HealthCheck{
		"a check that cannot run": failoverhttp.HealthCheck("/leader"), // The group has no transport.
		"a standby": {Check: func(_ context.Context, e failover.Endpoint) error {
			if e.Name == "b" {
				return failover.ErrStandby
			}
			return nil
		}},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			g := grouptest.New(t, failover.Config{
				Endpoints:   []failover.Endpoint{{Name: "a", URL: "http://a.test"}, {Name: "b", URL: "http://b.test"}},
				HealthCheck: check, ActivePassive: &failover.ActivePassive{}, Logger: slog.New(slog.DiscardHandler),
			})
			defer g.Close()
			writeWhileDown(t, g, "", 5*time.Second)
			if got := writeWhileDown(t, g, "a", 3*time.Second); got != "" {
				t.Errorf("%s: during the restart, writes go to %q", name, got)
			}
			if got := writeWhileDown(t, g, "", 3*time.Second); got != "a" {
				t.Errorf("%s: after the restart, writes go to %q", name, got)
			}
		})
	}
}

// Reconfigure accepts another way to state the same direction, and rejects a change of it.
func TestDirectionCannotBeReconfigured(t *testing.T) {
	failsBack := failover.ActivePassive{FailbackAfter: time.Minute}
	for _, c := range []struct {
		from, to failover.ActivePassive
		problem  string
	}{
		{failover.ActivePassive{}, failover.ActivePassive{OneWay: true}, ""},
		{failover.ActivePassive{OneWay: true}, failover.ActivePassive{}, ""},
		{failsBack, failover.ActivePassive{FailbackAfter: time.Minute, TwoWay: true}, ""},
		{failover.ActivePassive{}, failover.ActivePassive{TwoWay: true}, "ActivePassive.TwoWay is true and was false"},
		{failsBack, failover.ActivePassive{FailbackAfter: time.Minute, OneWay: true}, "ActivePassive.OneWay is true and was false"},
		{failover.ActivePassive{TwoWay: true}, failover.ActivePassive{OneWay: true, TwoWay: true}, "TwoWay contradicts OneWay"},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			config := failover.Config{Endpoints: grouptest.Named("a", "b"), HealthCheck: failover.HealthCheck{Check: passesCheck}, ActivePassive: &c.from}
			g := grouptest.New(t, config)
			defer g.Close()
			config.ActivePassive = &c.to
			err := g.Reconfigure(config)
			if (err == nil) != (c.problem == "") || err != nil && !strings.Contains(err.Error(), c.problem) {
				t.Errorf("from %+v to %+v: got %v, want %q", c.from, c.to, err, c.problem)
			}
		})
	}
}
