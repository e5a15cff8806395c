package console_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// TestQuotas checks that the JSON and the page show what this member knows of its quotas.
func TestQuotas(t *testing.T) {
	t.Parallel()
	nettest.OnLoopback(t, testQuotas)
}

func testQuotas(t testing.TB) {
	m := live.Join(t, 1, gossip.Config{Cluster: "shop"})[0]
	at := serve(t, console.Handler(m, quiet)).URL + "/api/v1/snapshot"
	l, err := quota.New(evil, quota.Config{Cluster: m, Limit: quota.Limit{Count: 2, Per: time.Hour, Burst: 2}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for range 3 {
		l.Allow()
	}
	all := read[snapshot](t, at).Quotas
	if len(all) != 1 {
		t.Fatalf("%+v", all)
	}
	q := all[0]
	if q.Name != evil || q.Limit != 2./3600 || q.Used != 2 || q.Denied != 1 || q.DecidedBy != "itself" || q.Needed <= q.Limit {
		t.Errorf("%+v", q)
	}
	got := inWords(t, `({some: say.quota(input.some, 0).join(", "), none: say.quota(input.none, 1e9).join(", ")})`, map[string]any{
		"some": map[string]any{"name": "api", "limit": .5, "level": .1, "needed": 2, "others": 0, "wanted": .25, "waiting": 1, "used": 1200, "refused": 3, "waited": 40, "denied": 0, "decided_by": "stewards", "paused": 0},
		"none": map[string]any{"name": "new", "limit": 0, "level": 1e9, "needed": 0, "others": 0, "wanted": 0, "waiting": 0, "used": 0, "refused": 1, "waited": 0, "denied": 0, "decided_by": "itself", "paused": 6e9},
	})
	if want := "api, 30/min, 2.0/s, 0/s, 6.0/min, 15/min, 1, 1,200, 3, 40, 0, the cluster"; got["some"] != want {
		t.Errorf("the page says %s, want %s", got["some"], want)
	}
	if want := "new, not known yet, 0/s, 0/s, paused for 5.0 s, 0/s, 0, 0, 1, 0, 0, this member"; got["none"] != want {
		t.Errorf("the page says %s, want %s", got["none"], want)
	}
}
