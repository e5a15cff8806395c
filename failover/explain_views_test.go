package failover_test

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// watchedPair is a group with the endpoints eu and us, whose log and records are kept.
type watchedPair struct {
	witness
	group         *failover.Group
	calls, checks sync.Map // errors by endpoint
}

func errorFrom(byEndpoint *sync.Map) func(context.Context, failover.Endpoint) error {
	return func(_ context.Context, e failover.Endpoint) error {
		stored, _ := byEndpoint.Load(e.Name)
		err, _ := stored.(error)
		return err
	}
}

func newWatchedPair(t *testing.T, priorityOfUS int) *watchedPair {
	p := new(watchedPair)
	c := failover.Config{
		Endpoints:   []failover.Endpoint{{Name: "eu"}, {Name: "us", Priority: priorityOfUS}},
		HealthCheck: failover.HealthCheck{Check: errorFrom(&p.checks)},
		Logger:      slog.New(slog.NewTextHandler(p, nil)),
	}
	c.Hooks.Incident = func(r failover.Incident) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.records = append(p.records, r)
	}
	p.group = grouptest.New(t, c)
	t.Cleanup(func() { _ = p.group.Close() })
	return p
}

// run makes 20 calls a second, and returns their results.
func (p *watchedPair) run(t *testing.T, lasts time.Duration) []error {
	const interval = 50 * time.Millisecond
	results := make([]error, lasts/interval)
	var calls sync.WaitGroup
	for i := range results {
		calls.Go(func() { results[i] = p.group.Do(t.Context(), errorFrom(&p.calls)) })
		time.Sleep(interval)
	}
	calls.Wait()
	return results
}

func TestViewsShowAnExcludedEndpoint(t *testing.T) {
	for cause, inject := range map[inspect.Cause]func(*watchedPair){
		inspect.CauseHealthCheck: func(p *watchedPair) { p.checks.Store("eu", grouptest.ErrDown) },
		inspect.CauseThrottling: func(p *watchedPair) {
			p.calls.Store("eu", retry.After(breaker.Neutral(grouptest.ErrDown), time.Second))
		},
	} {
		for priority, other := range []string{"sibling", "standby"} {
			t.Run(string(cause)+" beside a "+other, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					p := newWatchedPair(t, priority)
					p.run(t, 5*time.Second)
					inject(p)
					p.run(t, 30*time.Second)
					summary := "eu is " + cause.String() + "; calls go to us and succeed"
					text := p.group.Explain().String()
					if !strings.HasPrefix(text, summary) || !strings.Contains(text, "\neu: it is "+cause.String()) {
						t.Errorf("Explain lacks the cause:\n%s", text)
					}
					p.says(t, 1, `WARN msg="failover: svc has been .*`+cause.String()+`.* cause=`+string(cause))

					p.calls.Clear()
					p.checks.Clear()
					p.run(t, 45*time.Second)
					log, records := p.told()
					if !strings.Contains(log, "svc has recovered") {
						t.Errorf("the log lacks the recovery:\n%s", log)
					}
					if len(records) != 1 || records[0].Cause != cause || records[0].Summary != summary {
						t.Errorf("want one record with %q, got %+v", summary, records)
					}
				})
			})
		}
	}
}

// TestMessagesOfASpreadingOutage lets the standby fail a minute after the primary.
func TestMessagesOfASpreadingOutage(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		cause := errors.New("the disk is full")
		p := newWatchedPair(t, 1)
		p.run(t, 5*time.Second)
		p.calls.Store("eu", cause)
		p.run(t, time.Minute)
		p.calls.Store("us", cause)
		spread := time.Now()
		for _, err := range p.run(t, 30*time.Second) {
			if retry.NotSent(err) {
				continue
			}
			if strings.LastIndex(err.Error(), cause.Error()) != 0 {
				t.Fatalf("want the cause first and only once: %v", err)
			}
		}
		log, _ := p.told()
		found := regexp.MustCompile(`failing on both endpoints since ([\d:]{8})`).FindStringSubmatch(log)
		earliest := spread.Format(time.TimeOnly)
		latest := spread.Add(3 * time.Second).Format(time.TimeOnly)
		if found == nil || found[1] < earliest || found[1] > latest {
			t.Errorf("want an outage of both endpoints since %s:\n%s", earliest, log)
		}
	})
}
