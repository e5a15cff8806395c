package incident_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

var noon = time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)

func second(n int) time.Time { return noon.Add(time.Duration(n) * time.Second) }

// A showing is a root cause that is current from one second until just before another.
type showing struct {
	from, to int
	cause    inspect.RootCause
}

// failing returns the root cause that the last service of a path has been failing since the given second.
func failing(since int, path ...string) inspect.RootCause {
	service := path[len(path)-1]
	return inspect.RootCause{
		Kind: inspect.CulpritService, Service: service, LookAt: service, Cause: inspect.CauseFailing, Since: second(since),
		Affected: path[:1], Through: path[1 : len(path)-1], Paths: [][]string{path}, Members: 2,
	}
}

func badPod(since int, service, pod string) inspect.RootCause {
	return inspect.RootCause{Kind: inspect.CulpritEndpoint, Service: service, Endpoint: pod, LookAt: pod, Since: second(since), Members: 2}
}

// replay returns the records that a History has made after five minutes.
func replay(showings []showing, ends func(at int) []culprit.Finding) (records []*inspect.Incident) {
	var h incident.History
	for at := range 300 {
		var causes []inspect.RootCause
		for _, s := range showings {
			if s.from <= at && at < s.to {
				causes = append(causes, s.cause)
			}
		}
		h.Observe(second(at), causes, ends(at))
		for _, x := range h.Open() {
			if x.Over(second(at)) {
				h.Remove(x)
				records = append(records, x.Record(nil))
			}
		}
	}
	return records
}

func noEnds(int) []culprit.Finding { return nil }

func TestOneFaultIsOneIncident(t *testing.T) {
	db, orders := failing(0, "web", "orders", "db"), failing(0, "web", "orders")
	for _, tt := range []struct {
		name     string
		showings []showing
		want     []string
	}{
		{"a victim is blamed first", []showing{{2, 5, orders}, {5, 30, db}}, []string{"db"}},
		{"and for a moment beside the culprit", []showing{{2, 30, db}, {2, 5, orders}, {28, 33, orders}}, []string{"db"}},
		{"a pod is left over", []showing{{2, 30, db}, {30, 45, badPod(0, "db", "db-1")}}, []string{"db"}},
		{"a relapse", []showing{{2, 10, db}, {18, 30, db}}, []string{"db"}},
		{"the same fault twice", []showing{{2, 10, db}, {40, 50, failing(38, "web", "orders", "db")}}, []string{"db", "db"}},
		{"two faults on one path", []showing{{2, 30, db}, {2, 31, orders}}, []string{"db", "orders"}},
		{"two unrelated faults", []showing{{2, 5, failing(0, "web", "mail")}, {5, 30, db}}, []string{"mail", "db"}},
		{"a second bad pod", []showing{{2, 200, badPod(0, "db", "db-1")}, {100, 106, badPod(97, "db", "db-2")}}, []string{"db-2", "db-1"}},
		{"one bad pod follows another", []showing{{2, 10, badPod(0, "db", "db-1")}, {10, 30, badPod(8, "db", "db-4")}}, []string{"db-1", "db-4"}},
		{"a fault follows at a dependency", []showing{{3, 10, orders}, {10, 22, failing(8, "web", "orders", "db")}}, []string{"orders", "db"}},
		{"an outage beside an old bad pod", []showing{{2, 100, badPod(0, "db", "db-1")}, {100, 105, failing(99, "orders", "db")}}, []string{"db-1", "db"}},
	} {
		var got []string
		for _, r := range replay(tt.showings, noEnds) {
			got = append(got, r.RootCause.LookAt)
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: the culprits are %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestIncidentHasTheTimesThatItsWitnessesReport(t *testing.T) {
	ends := func(at int) []culprit.Finding {
		if at < 27 || at > 31 {
			return nil
		}
		return []culprit.Finding{
			{Service: "db", Since: second(20), Recovery: time.Second},
			{Service: "orders", Since: second(22), Recovery: 2 * time.Second},
			{Service: "mail", Since: second(26)},
		}
	}
	records := replay([]showing{{3, 15, failing(0, "web", "orders", "db")}, {15, 28, failing(1, "orders", "db")}}, ends)
	if len(records) != 1 {
		t.Fatalf("there are %d records", len(records))
	}
	r := records[0]
	if got, want := []time.Time{r.Began, r.Ended, r.Recovered}, []time.Time{second(0), second(20), second(24)}; !slices.Equal(got, want) {
		t.Errorf("the times are %v, want %v", got, want)
	}
	if want := "db was failing; that affected orders and web, through orders: look at db"; r.Summary != want || r.Cut {
		t.Errorf("the record is %+v, want the summary %q", r, want)
	}
}

func TestUnseenEndIsALowerBound(t *testing.T) {
	end := func(at int, unseen bool) culprit.Finding {
		return culprit.Finding{Service: "db", Culprit: inspect.Culprit{Endpoint: "db-1"}, Since: second(at), Unseen: unseen}
	}
	for _, tt := range []struct {
		name       string
		ends       []culprit.Finding
		ended      int
		lowerBound bool
	}{
		{"successes follow the last failure", []culprit.Finding{end(9, false)}, 9, false},
		{"no call follows it", []culprit.Finding{end(3, true)}, 3, true},
		{"one of two witnesses sees the end", []culprit.Finding{end(3, true), end(9, false)}, 9, false},
		{"the other has a later failure", []culprit.Finding{end(9, true), end(3, false)}, 9, true},
		{"the witnesses leave", nil, 39, true},
	} {
		r := replay([]showing{{2, 40, badPod(0, "db", "db-1")}}, func(at int) []culprit.Finding {
			if at < 40 || at > 44 {
				return nil
			}
			return tt.ends
		})[0]
		if !r.Ended.Equal(second(tt.ended)) || r.LowerBound != tt.lowerBound {
			t.Errorf("%s: the incident ends at %v, and LowerBound is %v", tt.name, r.Ended, r.LowerBound)
		}
	}
}

func TestLaterFaultHidesTheEnd(t *testing.T) {
	orders, db := failing(0, "web", "orders"), failing(100, "web", "orders", "db")
	hearsay := failing(0, "web", "orders", "db") // The calls of web have failed since the first fault.
	hearsay.Cause = ""
	records := replay([]showing{{2, 107, orders}, {101, 111, db}, {111, 112, hearsay}}, noEnds)
	if len(records) != 2 {
		t.Fatalf("there are %d records", len(records))
	}
	if r := records[0]; !r.LowerBound || r.Ended.After(second(100)) || r.Ended.Before(second(95)) {
		t.Errorf("the first incident ends at %v, and LowerBound is %v", r.Ended, r.LowerBound)
	}
	if began := records[1].Began; !began.Equal(second(100)) {
		t.Errorf("the second incident begins at %v", began)
	}
}

func TestPodsOfASlowServiceAreNoIncidents(t *testing.T) {
	var showings []showing
	for at := 0; at < 240; at += 8 {
		pod := badPod(at+6, "db", fmt.Sprint("db-", at/8%4))
		showings = append(showings, showing{at, at + 7, failing(0, "web", "db")}, showing{at + 7, at + 8, pod})
	}
	if records := replay(showings, noEnds); len(records) != 1 || records[0].RootCause.LookAt != "db" {
		t.Errorf("there are %d records, of which the first is %+v", len(records), records[0])
	}
}

func TestCallersAreCountedDuringTheIncident(t *testing.T) {
	var h incident.History
	var log incident.CallLog
	for at := range 1000 { // Calls fail from 900 to 920, and a restriction has been in force long before.
		failed := uint64(min(max(at-900, 0), 20))
		log.Add(second(at), inspect.CallCounts{Succeeded: uint64(at) - failed, Failed: failed})
	}
	h.Observe(second(902), []inspect.RootCause{failing(900, "web", "db")}, nil)
	h.Observe(second(923), []inspect.RootCause{failing(900, "web", "db")}, nil)
	h.Observe(second(924), nil, []culprit.Finding{{Service: "db", Since: second(919)}})
	var r inspect.Incident
	h.Open()[0].CountCallers(&r, &log)
	if r.Callers.Failed != 20 || r.Callers.Succeeded != 0 {
		t.Errorf("the counts are %+v, want 20 failed calls and no others", r.Callers)
	}
}

func TestIncidentsOfOneCulpritDoNotOverlap(t *testing.T) {
	db := failing(0, "web", "db")
	records := replay([]showing{{0, 20, db}, {35, 60, db}}, noEnds)
	if len(records) != 2 || records[1].Began.Before(records[0].Ended) {
		t.Errorf("the records are %+v", records)
	}
}

func TestLaterWitnessesCorrectAWrongClock(t *testing.T) {
	records := replay([]showing{{2, 3, failing(-3600, "web", "db")}, {3, 20, failing(0, "web", "db")}}, noEnds)
	if len(records) != 1 || !records[0].Began.Equal(noon) {
		t.Errorf("the records are %+v", records)
	}
}

func TestRootCauseKeepsItsStartAndWording(t *testing.T) {
	var h incident.History
	says := func(at, since int, cause inspect.Cause) string {
		c := failing(since, "web", "db")
		c.Cause = cause
		return h.Observe(second(at), []inspect.RootCause{c}, nil)[0].Says
	}
	first := says(2, 0, inspect.CauseUnresponsive)
	for at := 3; at < 40; at++ {
		cause := inspect.CauseUnresponsive
		if at%10 >= 7 {
			cause = inspect.CauseOverloaded
		}
		if got := says(at, at%3, cause); got != first {
			t.Fatalf("after %d s the sentence is %q, but it was %q", at, got, first)
		}
	}
	if got := says(60, 0, inspect.CauseFailing); got == first {
		t.Errorf("the sentence is still %q, although the fault has changed", got)
	}
}

func TestIncidentsAreBounded(t *testing.T) {
	var h incident.History
	for at := range 1000 {
		name := second(at).String()
		h.Observe(noon, []inspect.RootCause{failing(0, "web", name)}, nil)
	}
	x := h.Open()[0]
	for range 1000 {
		x.Add(&inspect.Incident{Service: "db", Calls: inspect.IncidentCalls{Wanted: 1}, Course: []inspect.IncidentPoint{{At: time.Second}}})
	}
	r := x.Record(nil)
	if len(h.Open()) > 100 || len(r.Details) != incident.MaxDetails-1 || r.Details[0].Course != nil {
		t.Errorf("%d incidents are open, and one has %d details", len(h.Open()), len(r.Details))
	}
	var sum inspect.IncidentCalls
	for _, e := range incident.Endpoints(r) {
		incident.AddCalls(&sum, &e.Calls)
	}
	if sum.Wanted != 1000 {
		t.Errorf("the record counts %d of 1000 calls", sum.Wanted)
	}
}
