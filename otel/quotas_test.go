package otel_test

import (
	"context"
	"errors"
	"maps"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func TestMetricsOfQuotas(t *testing.T) {
	l := newLab(t)
	virtualtime.Test(t, func(t *testing.T) {
		q, err := quota.New("api", quota.Config{Limit: quota.Limit{Count: 2, Per: time.Second}, Hooks: l.Quota()})
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			if err := q.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		q.Allow()
		q.Heard(quota.Status{Refused: true})
		time.Sleep(time.Minute)
		got := l.metrics()
		maps.DeleteFunc(got, func(name, _ string) bool {
			return strings.HasPrefix(name, "quota.level") || strings.HasPrefix(name, "quota.others")
		})
		if want := (map[string]string{
			"quota.wait{quota=api}":                  "1: 0.5 s",
			"quota.usage{outcome=used quota=api}":    "3 {unit}",
			"quota.usage{outcome=refused quota=api}": "1 {unit}",
			"quota.usage{outcome=waited quota=api}":  "1 {unit}",
			"quota.usage{outcome=denied quota=api}":  "1 {unit}",
			"quota.limit{quota=api}":                 "2 {unit}",
			"quota.wanted{quota=api}":                got["quota.wanted{quota=api}"],
			"quota.needed{quota=api}":                got["quota.needed{quota=api}"],
		}); !maps.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		runtime.KeepAlive(q)
	})
}

// TestSpanOfAQuota checks that the span of a call records its rejection by a quota.
func TestSpanOfAQuota(t *testing.T) {
	l := newLab(t)
	q, err := quota.New("api", quota.Config{Limit: quota.Limit{Count: 1, Per: time.Hour}, MaxWait: -1})
	if err != nil {
		t.Fatal(err)
	}
	g := l.group(func(c *failover.Config) { c.Quotas = []*quota.Limiter{q} }, "a")
	for range 2 {
		err = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { return nil })
	}
	if !errors.As(err, new(*quota.Error)) {
		t.Fatal(err)
	}
	spans := l.spans()
	if last := spans[len(spans)-1]; !strings.Contains(last, "error.type=quota_exhausted") {
		t.Errorf("got %s", last)
	}
}
