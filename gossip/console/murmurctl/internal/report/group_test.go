package report

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
)

var itself = inspect.Culprit{Kind: inspect.CulpritService}

func behind(chain ...string) inspect.Culprit {
	return inspect.Culprit{Kind: inspect.CulpritDependency, Chain: chain}
}

// blaming is a member's record of 30 s in which its calls to a service have failed.
func blaming(member, service string, c inspect.Culprit) gossip.Incident {
	r := gossip.Incident{
		Member: member, Service: service, Endpoint: service, Began: stall, Ended: stall.Add(30 * time.Second), LowestAdmitRatio: 1,
		Summary: service + " is unresponsive", Cause: inspect.CauseUnresponsive, Culprit: c,
		Calls: inspect.IncidentCalls{Wanted: 10, Attempts: 10, Failed: 10}, Callers: inspect.IncidentCallers{Failed: 10},
	}
	return r
}

// released is a record of an earlier release, which has only the cause chain of the responses.
func released(member, service string, chain ...string) gossip.Incident {
	r := blaming(member, service, inspect.Culprit{})
	r.Because = []inspect.Blame{{Services: chain, Responses: 10}}
	return r
}

func later(d time.Duration, r gossip.Incident) gossip.Incident {
	r.Began, r.Ended = r.Began.Add(d), r.Ended.Add(d)
	return r
}

// causedBy gives a record the root cause that a service hangs, with one affected program.
func causedBy(service, program string, r gossip.Incident) gossip.Incident {
	r.RootCause = inspect.RootCause{Kind: inspect.CulpritService, Service: service, LookAt: service, Cause: inspect.CauseUnresponsive, Affected: []string{program}}
	r.Recovered = r.Ended.Add(3 * time.Second)
	return r
}

func TestGroups(t *testing.T) {
	const bank = "bank was unresponsive; that affected orders: look at bank (30 s)"
	direct := causedBy("bank", "orders", blaming("o", "bank", itself))
	bystander := causedBy("bank", "orders", gossip.Incident{Member: "b", Service: "bank", Began: stall, Ended: direct.Ended})
	left := direct
	left.Ended, left.Recovered, left.Cut = stall.Add(5*time.Second), time.Time{}, true
	ongoing := direct
	ongoing.Recovered, ongoing.Ongoing = time.Time{}, true
	avoided := direct
	avoided.LowerBound = true
	detailed := direct
	detailed.Details = []gossip.Incident{blaming("o", "stock", behind("bank"))}
	for _, tt := range []struct {
		name    string
		records []gossip.Incident
		calls   uint64
		want    []string
	}{
		{"a caller and a bystander", []gossip.Incident{direct, bystander}, 10, []string{bank}},
		{"only a bystander", []gossip.Incident{bystander}, 0, []string{bank}},
		{"details count", []gossip.Incident{detailed}, 20, []string{bank}},
		{"a member has left meanwhile", []gossip.Incident{left, bystander}, 10, []string{bank}},
		{"all members have left", []gossip.Incident{left}, 10, []string{"bank was unresponsive; that affected orders: look at bank (at least 5 s)"}},
		{"nobody saw the end", []gossip.Incident{avoided}, 10, []string{"bank was unresponsive; that affected orders: look at bank (at least 30 s)"}},
		{"it is not over", []gossip.Incident{ongoing}, 10, []string{"bank was unresponsive; that affected orders: look at bank (ongoing, 30 s so far)"}},
		{
			"several tiers", []gossip.Incident{direct, causedBy("bank", "web", blaming("w", "orders", behind("bank")))}, 20,
			[]string{strings.Replace(bank, "orders", "orders and web", 1)},
		},
		{
			"the same fault twice", []gossip.Incident{direct, causedBy("bank", "orders", later(time.Minute, direct))}, 20,
			[]string{bank, bank},
		},
		{
			"two faults at once", []gossip.Incident{direct, causedBy("mail", "orders", later(time.Second, blaming("o", "mail", itself)))}, 20,
			[]string{bank, strings.ReplaceAll(bank, "bank", "mail")},
		},
		{
			"records without a root cause are merged by endpoint",
			[]gossip.Incident{released("w", "orders", "bank"), later(time.Second, blaming("o", "bank", itself)), later(time.Second, released("p", "bank"))}, 30,
			[]string{"orders is unresponsive; calls fail, because its calls to bank fail: look at bank (30 s)", "bank is unresponsive; calls fail (30 s)"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got []string
			var calls uint64
			for _, g := range Groups(tt.records) {
				got = append(got, g.Headline())
				calls += g.Calls.Wanted
			}
			if !slices.Equal(got, tt.want) || calls != tt.calls {
				t.Errorf("got %d calls and\n%s\nwant %d and\n%s", calls, strings.Join(got, "\n"), tt.calls, strings.Join(tt.want, "\n"))
			}
		})
	}
}

// TestReportBeginsWithTheCulprit has a victim that was recorded first.
func TestReportBeginsWithTheCulprit(t *testing.T) {
	records := []gossip.Incident{
		causedBy("bank", evil+"\x1b", blaming("w", evil+"\x1b", behind("bank"))),
		causedBy("bank", "orders", blaming("o", "bank", itself)),
	}
	text, page := write(t, New(now.AddDate(0, 0, -14), now, records, nil))
	for _, output := range []string{text, page} {
		rest := strings.Join(strings.Fields(output), " ")
		for _, want := range []string{"14:02:11 CET: bank was unresponsive", "This report has 1 incident", "bank / bank", "onerror"} {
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
	r.Cause = inspect.CauseThrottling
	r.Callers = inspect.IncidentCallers{Succeeded: 60, Failed: 40, ServedBy: []string{r.Endpoint}}
	text, _ := write(t, New(now.AddDate(0, 0, -14), now, []gossip.Incident{r}, nil))
	for _, want := range []string{"bank is throttling requests; some calls fail (30 s)", "Cause: throttling."} {
		if !strings.Contains(text, want) {
			t.Errorf("the text lacks %q:\n%s", want, text)
		}
	}
}

// TestPlaces checks that an incident counts only at its culprit, and that ranges add up.
func TestPlaces(t *testing.T) {
	victim := causedBy("bank", "web", blaming("w", "orders", behind("bank")))
	late := causedBy("bank", "web", later(time.Hour, victim))
	late.LowerBound, late.Cleared = true, late.Ended.Add(20*time.Second)
	quota := later(2*time.Hour, blaming("w", "llm", itself))
	quota.RootCause = inspect.RootCause{Kind: inspect.CulpritQuota, Service: "llm", LookAt: "tokens"}
	got := New(now.AddDate(0, 0, -14), now, []gossip.Incident{victim, late, quota}, nil).Places()
	want := Table{
		{"Culprit", "Incidents", "Duration", "Attempts", "Failures"},
		{"bank", "2", "60 s to 80 s", "20", "20"},
		{"quota tokens", "1", "30 s", "10", "10"},
	}
	if !slices.EqualFunc(got, want, slices.Equal) {
		t.Errorf("got %q, want %q", got, want)
	}
}
