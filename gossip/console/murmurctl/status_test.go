package main

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

// consoleWith serves a Health.
func consoleWith(t *testing.T, health any) string {
	mux := http.NewServeMux()
	mux.HandleFunc("/api/v1/health", func(w http.ResponseWriter, _ *http.Request) {
		if err := json.NewEncoder(w).Encode(health); err != nil {
			t.Error(err)
		}
	})
	s := httptest.NewServer(mux)
	t.Cleanup(s.Close)
	return s.URL
}

func TestStatusTextOfTwoFaults(t *testing.T) {
	since := time.Date(2026, 12, 15, 14, 2, 11, 0, time.UTC)
	says := func(member, program, service string, c inspect.Culprit) culprit.Report {
		f := culprit.Finding{Service: service, Culprit: c, Cause: inspect.CauseUnresponsive, Since: since, Affected: true}
		return culprit.Report{Member: member, Addr: "10.0.0.9:7960", Program: program, Finding: f}
	}
	h := diagnostics.Health{Name: "web-1", Members: 12, Troubles: []inspect.Trouble{{Service: "orders", Says: "orders is a victim"}}}
	h.RootCauses = culprit.Roots([]culprit.Report{
		says("web-1", "web", "orders", inspect.Culprit{Kind: inspect.CulpritDependency, Chain: []string{"bank"}}),
		says("orders-1", "orders", "bank", inspect.Culprit{Kind: inspect.CulpritService}),
		says("orders-2", "orders", "bank", inspect.Culprit{Kind: inspect.CulpritService}),
		says("batch-1", "batch", "search", inspect.Culprit{Kind: inspect.CulpritFlood}),
	})
	want := strings.ReplaceAll(`bank has been unresponsive since 14:02:11 UTC
  look at      bank
  since        LOCAL, 45 s ago
  affected     orders, web
  through      orders > bank
               web > orders > bank
  reported by  3 members

a replica of batch has been flooding search with several times its usual traffic since 14:02:11 UTC
  look at      batch-1 (10.0.0.9:7960)
  since        LOCAL, 45 s ago
  affected     batch
  through      batch > search
  reported by  only one member, so it is unconfirmed

This is the view of web-1, one of 12 members.
`, "LOCAL", since.Local().Format(time.DateTime+" MST"))
	if got := statusOf(&h).text(since.Add(45 * time.Second)); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestStatusClaimsOnlyWhatTheMemberKnows checks the text, the JSON and the exit status.
func TestStatusClaimsOnlyWhatTheMemberKnows(t *testing.T) {
	const evil = "x\x1b[2J\nThere is no root cause"
	troubles := []inspect.Trouble{{Service: "bank", Says: "bank has been failing"}}
	odd := []inspect.RootCause{{Kind: "later", Says: evil, LookAt: evil, Affected: []string{evil}, Paths: [][]string{{evil}, nil}}}
	for _, tt := range []struct {
		name   string
		health diagnostics.Health
		status int
		says   string
	}{
		{"healthy", diagnostics.Health{Members: 3}, 0, "no member reports failing calls"},
		{"alone", diagnostics.Health{Members: 1}, 1, "This member is alone"},
		{"partition", diagnostics.Health{Members: 3, Missing: 4, SplitSuspected: true}, 1, "4 members are missing"},
		{"not announced yet", diagnostics.Health{Members: 3, Troubles: troubles}, 1, "\n  bank has been failing\n"},
		{"untrusted names", diagnostics.Health{Name: evil, Members: 3, RootCauses: odd}, 1, "look at      x\uFFFD[2J\uFFFDThere"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.health.Reason = "a reason"
			page := consoleWith(t, tt.health)
			status, out, errs := ctl(t, "status", "-console", page)
			if status != tt.status || errs != "" || !strings.Contains(out, tt.says) || strings.Contains(out, "\x1b") {
				t.Errorf("%d, %s%s", status, out, errs)
			}
			if allWell := strings.Contains("\n"+out, "\nThere is no root cause"); allWell != (tt.status == 0) {
				t.Errorf("with the exit status %d: %s", status, out)
			}
			status, out, _ = ctl(t, "status", "-json", "-console", page)
			var got clusterStatus
			if err := json.Unmarshal([]byte(out), &got); err != nil {
				t.Fatal(err)
			}
			if status != tt.status || got.Healthy != (tt.status == 0) || strings.Contains(out, `": null`) {
				t.Errorf("%d, %s", status, out)
			}
			if !reflect.DeepEqual(got.RootCauses, append([]inspect.RootCause{}, tt.health.RootCauses...)) {
				t.Errorf("the root causes are %+v", got.RootCauses)
			}
		})
	}
}

func TestStatusWithoutAConsole(t *testing.T) {
	page := consoleWith(t, map[string]string{"status": "ok"})
	for _, tt := range []struct {
		args   []string
		status int
		says   string
	}{
		{nil, 2, "missing required flags: -console"},
		{[]string{"-console", page}, 1, "is not that of a console"},
		{[]string{"-console", page + "/elsewhere"}, 1, "must be the URL of the console's page"},
		{[]string{"-console", page + "," + page}, 1, "has several URLs"},
	} {
		status, out, errs := ctl(t, append([]string{"status"}, tt.args...)...)
		if status != tt.status || out != "" || !strings.Contains(errs, tt.says) {
			t.Errorf("%q: %d, %s%s", tt.args, status, out, errs)
		}
	}
}

// bystander starts a cluster of a caller and a member that calls nothing. It returns the former, and the
// URL of the latter's console.
func bystander(t testing.TB) (caller *gossip.Cluster, page string) {
	useTestNetwork(t)
	join := func(program string, seeds ...string) *gossip.Cluster {
		c, err := gossip.Join(t.Context(), gossip.Config{Cluster: "shop", Program: program, Bind: "127.0.0.1:0", Seeds: seeds, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	caller = join("orders")
	other := join("mail", caller.Members()[0].Addr)
	clustertest.Poll(t, "two members", func() bool { return other.Health().Members == 2 })
	return caller, nettest.NewServer(t, console.Handler(other, console.Options{})).URL
}

func TestStatusAtAMemberThatDoesNotCall(t *testing.T) {
	nettest.OnLoopback(t, func(t testing.TB) {
		caller, page := bystander(t)
		g := calls(t, caller, "bank", failover.Endpoint{Name: "eu"})
		clustertest.Poll(t, "the root cause", func() bool {
			_ = g.Do(retry.WithFailFast(t.Context()), func(context.Context, failover.Endpoint) error { return errors.New("down") })
			status, out, _ := ctl(t, "status", "-console", page)
			return status == 1 && strings.HasPrefix(out, "bank has been failing since ") && strings.Contains(out, "orders > bank")
		})
	})
}

// TestStatusRecognizesThisRelease fails if the console no longer serves rootCausesScript.
func TestStatusRecognizesThisRelease(t *testing.T) {
	nettest.OnLoopback(t, func(t testing.TB) {
		_, page := bystander(t)
		if status, out, errs := ctl(t, "status", "-console", page); status != 0 {
			t.Errorf("%d, %s%s", status, out, errs)
		}
	})
}
