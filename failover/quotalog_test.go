package failover_test

import (
	"context"
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

const (
	blamesQuota = `calls to api have failed or waited since [\d:]+ \S+, because the quota llm/%s rejects or delays them\. `
	blamesTime  = "too little time"
)

// quotaClient calls a service whose quota is called "llm/%s". A second quota is never exhausted.
type quotaClient struct {
	witness
	t       *testing.T
	group   *failover.Group
	quota   *quota.Limiter
	timeout time.Duration // of each call
	serve   func(context.Context) error
}

// withQuotaClients runs a test with and without a cluster, and with Quotas and QuotasOf.
func withQuotaClients(t *testing.T, q quota.Config, test func(*testing.T, *quotaClient)) {
	for _, name := range []string{"standalone Quotas", "standalone QuotasOf", "cluster Quotas", "cluster QuotasOf"} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c := &quotaClient{t: t, timeout: 5 * time.Second}
				c.serve = func(ctx context.Context) error { return succeedAfter(ctx, 20*time.Millisecond) }
				log := slog.New(slog.NewTextHandler(c, nil))
				config := failover.Config{Endpoints: grouptest.Named("a", "b"), Logger: log}
				q := q
				if strings.HasPrefix(name, "cluster") {
					member := joinAlone(t, log)
					config.Cluster = member
					q.Cluster = member
				}
				c.quota = newLimiter(t, "llm/%s", q)
				both := []*quota.Limiter{newLimiter(t, "ample", quota.Config{Limit: perSecond(1000)}), c.quota}
				if strings.HasSuffix(name, "QuotasOf") {
					config.QuotasOf = func(failover.Endpoint) []*quota.Limiter { return both }
				} else {
					config.Quotas = both
				}
				g, err := failover.New("api", config)
				if err != nil {
					t.Fatal(err)
				}
				defer g.Close()
				c.group = g
				test(t, c)
			})
		})
	}
}

func joinAlone(t *testing.T, log *slog.Logger) *gossip.Cluster {
	ctx := network.With(t.Context(), nettest.NewVirtual(1).Open)
	member, err := gossip.Join(ctx, gossip.Config{Cluster: "shop", Bind: "10.0.0.1:7960", AllowPlaintext: true, JoinTimeout: -1, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		member.Close()
		time.Sleep(time.Minute) // The goroutines of memberlist end by their timeouts.
	})
	return member
}

func newLimiter(t *testing.T, name string, c quota.Config) *quota.Limiter {
	l, err := quota.New(name, c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

func perSecond(n float64) quota.Limit { return quota.Limit{Count: n, Per: time.Second} }

func (c *quotaClient) call() {
	ctx, cancel := context.WithTimeout(c.t.Context(), c.timeout)
	defer cancel()
	_ = c.group.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return c.serve(ctx) })
}

// run makes 50 calls a second.
func (c *quotaClient) run(lasts time.Duration) {
	var calls sync.WaitGroup
	for began := time.Now(); time.Since(began) < lasts; time.Sleep(20 * time.Millisecond) {
		calls.Go(c.call)
	}
	calls.Wait()
}

// logs checks that the log since the last check has one text, and none of the others.
func (c *quotaClient) logs(want string, never ...string) {
	c.t.Helper()
	log, _ := c.told()
	if !regexp.MustCompile(want).MatchString(log) {
		c.t.Errorf("want %s in\n%s", want, log)
	}
	for _, text := range never {
		if regexp.MustCompile(text).MatchString(log) {
			c.t.Errorf("want no %s in\n%s", text, log)
		}
	}
}

func TestLogNamesAQuotaThatRejectsCalls(t *testing.T) {
	withQuotaClients(t, quota.Config{Limit: perSecond(30), MaxWait: -1}, func(t *testing.T, c *quotaClient) {
		c.run(20 * time.Second)
		c.logs(blamesQuota+`\d+ of \d+ calls failed, \d+ of them not sent`, blamesTime)
		if got, want := c.group.Status().Summary, "some calls fail; the quota llm/%s has rejected or delayed calls"; got != want {
			t.Errorf("the summary is %q, want %q", got, want)
		}
		if err := c.quota.SetLimit(perSecond(1000)); err != nil {
			t.Fatal(err)
		}
		c.run(40 * time.Second)
		c.logs("api has recovered", blamesTime)
		if got := c.group.Status().Summary; got != "api is healthy; calls succeed" {
			t.Errorf("the summary is %q after the recovery", got)
		}
	})
}

func TestLogNamesAQuotaThatRejectsAllCalls(t *testing.T) {
	withQuotaClients(t, quota.Config{Limit: quota.Limit{Count: 1, Per: time.Hour}}, func(t *testing.T, c *quotaClient) {
		c.run(10 * time.Second)
		c.logs(blamesQuota, blamesTime)
		c.run(3 * time.Minute)
		c.says(t, 3, blamesQuota) // A line counts the failed calls once a minute.
		time.Sleep(2 * time.Minute)
		c.says(t, 0, blamesTime)
	})
}

func TestLogNamesAQuotaThatRejectsFewCalls(t *testing.T) {
	withQuotaClients(t, quota.Config{Limit: perSecond(48), MaxWait: -1}, func(_ *testing.T, c *quotaClient) {
		c.run(40 * time.Second)
		c.logs(`api: since .* not sent; the quota llm/%s has rejected or delayed calls`, blamesTime)
	})
}

func TestLogNamesAQuotaThatOnlyDelaysCalls(t *testing.T) {
	withQuotaClients(t, quota.Config{Limit: perSecond(4)}, func(_ *testing.T, c *quotaClient) {
		for range 60 {
			c.call()
		}
		c.logs(blamesQuota+`\d+ calls had to wait`, blamesTime)
	})
}

func TestLogNamesAQuotaDespiteSporadicFailures(t *testing.T) {
	withQuotaClients(t, quota.Config{Limit: perSecond(30), MaxWait: -1}, func(_ *testing.T, c *quotaClient) {
		var attempts atomic.Int64
		c.serve = func(context.Context) error {
			if attempts.Add(1)%50 == 0 {
				return errors.New("broken")
			}
			return nil
		}
		c.run(30 * time.Second)
		c.logs(blamesQuota, blamesTime, "api has been")
	})
}

func TestLogPrefersAFailingServiceToItsQuota(t *testing.T) {
	withQuotaClients(t, quota.Config{Limit: perSecond(30), MaxWait: -1}, func(_ *testing.T, c *quotaClient) {
		c.run(10 * time.Second)
		c.logs(blamesQuota)
		c.serve = func(context.Context) error { return errors.New("broken") }
		c.run(20 * time.Second)
		c.logs("api has been failing", blamesTime)
		c.run(70 * time.Second)
		c.logs("api has been failing", blamesQuota, blamesTime)
	})
}

// A quota rejects a call whose deadline has passed even if it has capacity, and is then not the cause.
func TestLogBlamesShortDeadlinesAndNoQuota(t *testing.T) {
	withQuotaClients(t, quota.Config{Limit: perSecond(30), MaxWait: -1}, func(_ *testing.T, c *quotaClient) {
		c.run(10 * time.Second)
		c.logs(blamesQuota)
		c.timeout = 0
		if err := c.quota.SetLimit(perSecond(1000)); err != nil {
			c.t.Fatal(err)
		}
		c.run(20 * time.Second)
		c.logs(blamesTime)
	})
}

func TestLogNamesAQuotaThatTheProviderHasPaused(t *testing.T) {
	withQuotaClients(t, quota.Config{}, func(_ *testing.T, c *quotaClient) {
		c.run(5 * time.Second)
		var attempts atomic.Int32
		c.serve = func(ctx context.Context) error {
			if attempts.Add(1) > 2 { // Two rejections in a row start a pause.
				return nil
			}
			quota.From(ctx).Answered(map[string][]string{"Retry-After": {"60"}}, true)
			return retry.After(errors.New("429"), time.Minute)
		}
		c.run(30 * time.Second)
		c.logs("because the quota (ample|llm/%s) rejects", blamesTime) // The response pauses both.
	})
}
