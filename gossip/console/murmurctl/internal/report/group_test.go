package report

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/model"
)

var (
	itself  = model.Culprit{Kind: model.CulpritService}
	flood   = model.Culprit{Kind: model.CulpritFlood}
	ownPath = model.Culprit{Kind: model.CulpritNetworkPath}
)

func behind(chain ...string) model.Culprit {
	return model.Culprit{Kind: model.CulpritDependency, Chain: chain}
}

func pod(name string) model.Culprit {
	return model.Culprit{Kind: model.CulpritEndpoint, Endpoint: name}
}

// blaming is a member's record of 30 s in which its calls to a service have failed.
func blaming(member, service string, c model.Culprit) gossip.Incident {
	r := gossip.Incident{
		Member: member, Service: service, Endpoint: service, Began: stall, Ended: stall.Add(30 * time.Second), LowestPhi: 1,
		Summary: service + " is unresponsive", Cause: model.CauseUnresponsive, Culprit: c,
		Calls: gossip.IncidentCalls{Wanted: 10, Attempts: 10, Failed: 10}, Callers: gossip.IncidentCallers{Failed: 10},
	}
	if c.Endpoint != "" {
		r.Endpoint = c.Endpoint
		r.Summary = c.Endpoint + " is unresponsive"
	}
	return r
}

// released is a record of an earlier release, which has only the cause chain of the responses.
func released(member, service string, chain ...string) gossip.Incident {
	r := blaming(member, service, model.Culprit{})
	r.Because = []gossip.Blame{{Services: chain, Answers: 10}}
	return r
}

func later(d time.Duration, r gossip.Incident) gossip.Incident {
	r.Began, r.Ended = r.Began.Add(d), r.Ended.Add(d)
	return r
}

func TestGroups(t *testing.T) {
	const bank = "bank is unresponsive; calls fail (30 s)"
	job := blaming("vm-1", "bank", flood)
	job.Program, job.Addr = "batch", "10.0.0.9:7960"
	long := blaming("m", "mail", itself)
	long.Ended = stall.Add(2 * time.Hour)
	for _, tt := range []struct {
		name    string
		records []gossip.Incident
		want    []string
	}{
		{
			"a hang in four tiers",
			[]gossip.Incident{blaming("w", "orders", behind("payments", "bank")), blaming("o", "payments", behind("bank")), blaming("p", "bank", itself)},
			[]string{bank + "; that also affected the calls to orders and payments"},
		},
		{
			"short chains, and a member that has received none",
			[]gossip.Incident{blaming("w", "orders", behind("payments")), blaming("v", "orders", itself), blaming("o", "payments", behind("bank")), blaming("p", "bank", itself)},
			[]string{bank + "; that also affected the calls to orders and payments"},
		},
		{
			"earlier releases",
			[]gossip.Incident{released("w", "orders", "payments"), blaming("o", "payments", behind("bank")), released("p", "bank")},
			[]string{bank + "; that also affected the calls to orders and payments"},
		},
		{
			"a culprit without a record",
			[]gossip.Incident{blaming("w", "orders", behind("payments")), blaming("o", "payments", behind("bank"))},
			[]string{"bank was failing (30 s), according to the records of the calls to orders and payments: look at bank"},
		},
		{
			"two faults behind one service",
			[]gossip.Incident{blaming("w", "orders", behind("bank")), blaming("v", "orders", behind("stock")), blaming("o", "bank", itself)},
			[]string{bank + "; that also affected the calls to orders", "stock was failing (30 s), according to the records of the calls to orders: look at stock"},
		},
		{
			"a victim has its own fault later, during an unrelated incident",
			[]gossip.Incident{blaming("w", "orders", behind("bank")), blaming("o", "bank", itself), long, later(time.Hour, blaming("w", "orders", itself))},
			[]string{bank + "; that also affected the calls to orders", "mail is unresponsive; calls fail (2 h)", "orders is unresponsive; calls fail (30 s)"},
		},
		{
			"the same fault twice",
			[]gossip.Incident{blaming("o", "bank", itself), later(time.Minute, blaming("o", "bank", itself))},
			[]string{bank, bank},
		},
		{
			"a cycle",
			[]gossip.Incident{blaming("o", "bank", behind("orders")), later(time.Second, blaming("b", "orders", behind("bank")))},
			[]string{"orders is unresponsive; calls fail (31 s); that also affected the calls to bank"},
		},
		{
			"an unnamed dependency",
			[]gossip.Incident{blaming("o", "bank", behind())},
			[]string{"bank is unresponsive; calls fail, because of a downstream dependency, which its own log may name (30 s)"},
		},
		{
			"one pod",
			[]gossip.Incident{blaming("o", "bank", pod("b1")), blaming("w", "orders", behind("bank"))},
			[]string{"bank: b1 is unresponsive; calls fail (30 s); that also affected the calls to orders"},
		},
		{
			"two pods",
			[]gossip.Incident{blaming("o", "bank", pod("b1")), blaming("p", "bank", pod("b2"))},
			[]string{bank},
		},
		{
			"a flood",
			[]gossip.Incident{blaming("o", "bank", itself), blaming("batch-1", "bank", flood), released("old", "bank"), blaming("w", "orders", behind("bank"))},
			[]string{"batch-1 flooded bank with several times its usual traffic (30 s); that also affected the calls to orders: look at batch-1"},
		},
		{
			"a flood by a member whose program is known",
			[]gossip.Incident{job},
			[]string{"vm-1 (10.0.0.9:7960) of batch flooded bank with several times its usual traffic (30 s): look at vm-1 (10.0.0.9:7960) of batch"},
		},
		{
			"a flood by several members",
			[]gossip.Incident{blaming("batch-1", "bank", flood), blaming("batch-2", "bank", flood)},
			[]string{"several replicas flooded bank with several times their usual traffic (30 s): look at batch-1 and batch-2"},
		},
		{
			"a broken network path",
			[]gossip.Incident{blaming("o-1", "bank", ownPath), blaming("o-1", "stock", ownPath), blaming("w", "orders", behind("bank"))},
			[]string{"o-1 could not reach bank and stock, although other replicas could (30 s); that also affected the calls to orders: look at o-1 and its network path"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			var calls uint64
			for _, g := range Groups(Merge(tt.records)) {
				got = append(got, g.Headline())
				calls += g.Wanted()
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(tt.want, "\n"))
			}
			if want := uint64(10 * len(tt.records)); calls != want {
				t.Errorf("the groups have %d of %d calls", calls, want)
			}
		})
	}
}

// TestManyFaultsAtOnce has more faults than culprit.Roots lists.
func TestManyFaultsAtOnce(t *testing.T) {
	const faults = 20
	var records []gossip.Incident
	for i := range faults {
		db := fmt.Sprint("db", i)
		records = append(records, blaming("a", db, itself), blaming("a", fmt.Sprint("api", i), behind(db)))
	}
	if groups := Groups(Merge(records)); len(groups) != faults {
		t.Errorf("%d groups", len(groups))
	}
}

// TestReportBeginsWithTheCulprit has a victim that was recorded first.
func TestReportBeginsWithTheCulprit(t *testing.T) {
	records := []gossip.Incident{blaming("w", evil+"\x1b", behind("bank")), later(time.Second, blaming("o", "bank", itself))}
	text, page := write(t, New(now.AddDate(0, 0, -14), now, records, nil))
	for _, output := range []string{text, page} {
		rest := output
		for _, want := range []string{"14:02:11: bank is unresponsive", "There was 1 incident of 2 services", "14:02:12 The calls to bank:", "14:02:11 As a result, "} {
			var found bool
			if _, rest, found = strings.Cut(rest, want); !found {
				t.Fatalf("%q is missing or out of order:\n%s", want, output)
			}
		}
	}
	if strings.Contains(page, evil) || strings.Contains(text+page, "\x1b") {
		t.Error("a name is not treated as text")
	}
}

// TestThrottling has an endpoint that goes on serving some of the calls.
func TestThrottling(t *testing.T) {
	r := blaming("o", "bank", itself)
	r.Cause = model.CauseThrottling
	r.Callers = gossip.IncidentCallers{Succeeded: 60, Failed: 40, ServedBy: []string{r.Endpoint}}
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{r}, nil))
	for _, want := range []string{"bank is throttling requests; some calls fail (30 s)", "with 429"} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}
