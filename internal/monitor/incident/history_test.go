package incident_test

import (
	"fmt"
	"slices"
	"strings"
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

func withCause(c inspect.RootCause, cause inspect.Cause) inspect.RootCause {
	c.Cause = cause
	return c
}

// An ending is a finding of the kind culprit.Ended that is announced for five seconds.
type ending struct {
	from int
	culprit.Finding
}

// A run is what a History has made of some showings.
type run struct {
	views   []string // the culprits of the live view in each second
	records []*inspect.Incident
	closed  []*incident.Open // the incident of each record
}

// replay runs a History for five minutes.
func replay(showings []showing, endings ...ending) (r run) {
	var h incident.History
	for at := range 300 {
		var causes []inspect.RootCause
		for _, s := range showings {
			if s.from <= at && at < s.to {
				causes = append(causes, s.cause)
			}
		}
		var ends []culprit.Finding
		for _, e := range endings {
			if e.from <= at && at < e.from+5 {
				ends = append(ends, e.Finding)
			}
		}
		shown, _ := h.Observe(second(at), causes, ends)
		var names []string
		for _, c := range shown {
			names = append(names, c.LookAt)
		}
		r.views = append(r.views, strings.Join(names, " "))
		for _, x := range h.Open() {
			if x.Over(second(at)) {
				r.records = append(r.records, x.Record(x.Details()))
				r.closed = append(r.closed, x)
				h.Remove(x)
			}
		}
	}
	return r
}

func TestAnIncidentIsOneEntryOfTheLiveView(t *testing.T) {
	db, orders, pod := failing(0, "web", "orders", "db"), failing(0, "web", "orders"), badPod(0, "db", "db-1")
	unnamed := orders
	unnamed.Kind = inspect.CulpritDependency
	overloaded := withCause(failing(5, "web", "db"), inspect.CauseOverloaded)
	cutOff := inspect.RootCause{Kind: inspect.CulpritNetworkPath, Service: "db", Member: "orders-1", Addr: "10.0.0.1:7946", LookAt: "orders-1", Since: noon}
	for _, tt := range []struct {
		name     string
		showings []showing
		views    string // each change of the live view
		records  string
	}{
		{"a victim is blamed first", []showing{{2, 8, orders}, {8, 30, db}}, "orders, db", "db"},
		{"a victim is blamed for a moment", []showing{{2, 30, db}, {12, 14, orders}, {29, 31, orders}}, "db", "db"},
		{"a relapse", []showing{{2, 10, db}, {18, 30, db}}, "db, , db", "db"},
		{"the same fault twice", []showing{{2, 10, db}, {40, 50, failing(38, "web", "orders", "db")}}, "db, , db", "db db"},
		{"two faults on one path", []showing{{2, 30, db}, {2, 31, orders}}, "db, db orders, orders", "db orders"},
		{"two unrelated faults", []showing{{2, 5, failing(0, "web", "mail")}, {5, 30, db}}, "mail, db", "mail db"},
		{"one bad pod follows another", []showing{{2, 10, pod}, {10, 30, badPod(3, "db", "db-4")}}, "db-1, db-4", "db-1 db-4"},
		{"a fault follows at a dependency", []showing{{3, 10, orders}, {10, 22, failing(8, "web", "orders", "db")}}, "orders, db", "orders db"},
		{"an unnamed dependency", []showing{{2, 30, db}, {10, 38, unnamed}}, "db", "db"},
		{"the moved calls overload the siblings", []showing{{2, 20, pod}, {5, 28, overloaded}}, "db-1", "db-1"},
		{"that overload lasts", []showing{{2, 20, pod}, {5, 60, overloaded}}, "db-1, , db", "db-1 db"},
		{"callers still avoid a replica", []showing{{2, 35, cutOff}, {35, 90, badPod(1, "orders", "10.0.0.1:80")}}, "orders-1", "orders-1"},
		{"that replica fails anew", []showing{{2, 35, cutOff}, {60, 90, badPod(58, "orders", "10.0.0.1:80")}}, "orders-1, , 10.0.0.1:80", "orders-1 10.0.0.1:80"},
	} {
		r := replay(tt.showings)
		if got := strings.Trim(strings.Join(slices.Compact(r.views), ", "), ", "); got != tt.views {
			t.Errorf("%s: the live view was %q, want %q", tt.name, got, tt.views)
		}
		var culprits []string
		for _, record := range r.records {
			culprits = append(culprits, record.RootCause.LookAt)
		}
		if got := strings.Join(culprits, " "); got != tt.records {
			t.Errorf("%s: the records name %q, want %q", tt.name, got, tt.records)
		}
	}
}

func TestRecordHasTheTimesThatItsWitnessesReport(t *testing.T) {
	records := replay([]showing{{3, 15, failing(0, "web", "orders", "db")}, {15, 28, failing(1, "orders", "db")}},
		ending{27, culprit.Finding{Service: "db", Since: second(20), Recovery: 2 * time.Second}},
		ending{27, culprit.Finding{Service: "mail", Since: second(26)}},
	).records
	if len(records) != 1 {
		t.Fatalf("there are %d records", len(records))
	}
	r := records[0]
	if got, want := []time.Time{r.Began, r.Ended, r.Recovered, r.Cleared}, []time.Time{noon, second(20), second(22), second(27)}; !slices.Equal(got, want) {
		t.Errorf("the times are %v, want %v", got, want)
	}
	if want := "db was failing; that affected orders and web, through orders: look at db"; r.Summary != want {
		t.Errorf("the summary is %q, want %q", r.Summary, want)
	}
}

func TestDurationClaimsOnlyWhatWasSeen(t *testing.T) {
	db, pod := failing(0, "web", "db"), badPod(0, "db", "db-1")
	seen := func(at int) ending {
		return ending{40, culprit.Finding{Service: "db", Since: second(at), Healed: true}}
	}
	late := func(at int) ending {
		return ending{40, culprit.Finding{Service: "db", Since: second(at), Unseen: true, Healed: true}}
	}
	unseen := func(at int) ending {
		return ending{40, culprit.Finding{Service: "db", Since: second(at), Unseen: true}}
	}
	at := func(service, endpoint string, e ending) ending {
		e.Service, e.Culprit.Endpoint = service, endpoint
		return e
	}
	ofSibling := at("db", "db-2", seen(9))
	for _, tt := range []struct {
		name    string
		cause   inspect.RootCause
		endings []ending
		want    string
	}{
		{"successes follow at once", db, []ending{seen(30)}, "30 s"},
		{"successes follow later", db, []ending{late(10)}, "10 s to 39 s"},
		{"the culprit is an endpoint", pod, []ending{seen(10)}, "10 s to 39 s"},
		{"no success follows", db, []ending{unseen(15)}, "at least 15 s"},
		{"one of two witnesses sees the end", db, []ending{unseen(3), seen(9)}, "9 s"},
		{"the other has a later failure", db, []ending{unseen(9), seen(3)}, "9 s to 39 s"},
		{"only a sibling has recovered", pod, []ending{ofSibling}, "at least 39 s"},
		{"only its endpoints have ends", db, []ending{at("db", "db-1", seen(30))}, "30 s"},
		{"only a cause chain names it", failing(0, "web", "orders", "db"), []ending{at("orders", "", late(30))}, "30 s to 39 s"},
		{"an unrelated service recovers", db, []ending{at("mail", "", seen(30))}, "at least 39 s"},
		{"a pod's own end counts first", pod, []ending{at("db", "db-1", seen(10)), seen(30)}, "10 s to 39 s"},
		{"no success follows a relapse", db, []ending{{12, seen(9).Finding}, unseen(30)}, "at least 30 s"},
		{"one witness has left long before", db, []ending{{5, seen(4).Finding}}, "at least 39 s"},
	} {
		if got := replay([]showing{{2, 40, tt.cause}}, tt.endings...).records[0].Lasted(); got != tt.want {
			t.Errorf("%s: the incident has lasted %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestFailuresAfterALaterFaultBelongToThat(t *testing.T) {
	orders, db := failing(0, "web", "orders"), failing(100, "web", "orders", "db")
	hearsay := withCause(failing(0, "web", "orders", "db"), "") // The calls of web have failed since the first fault.
	records := replay([]showing{{2, 107, orders}, {101, 111, db}, {111, 112, hearsay}}).records
	if len(records) != 2 {
		t.Fatalf("there are %d records", len(records))
	}
	if got := records[0].Lasted(); got != "at least 100 s" {
		t.Errorf("the first incident has lasted %s", got)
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
	if r := replay(showings); len(r.records) != 1 || slices.ContainsFunc(r.views[:240], func(v string) bool { return v != "db" }) {
		t.Errorf("there are %d records, and the live view was %q", len(r.records), slices.Compact(r.views))
	}
}

func TestEachCallCountsInOneIncident(t *testing.T) {
	var log incident.CallLog
	for at := range 300 { // One call to orders fails in each second from 10 to 70.
		failed := uint64(min(max(at-10, 0), 60))
		log.Add(second(at), inspect.CallCounts{Succeeded: uint64(at) - failed, Failed: failed})
	}
	r := replay([]showing{{12, 73, failing(10, "web", "orders")}, {32, 53, failing(30, "web", "orders", "db")}},
		ending{53, culprit.Finding{Service: "db", Since: second(49)}},
		ending{73, culprit.Finding{Service: "orders", Since: second(69)}},
	)
	for i, want := range []inspect.CallCounts{{Failed: 20}, {Failed: 40}} {
		if got := r.closed[i].Calls("orders", &log); got != want {
			t.Errorf("the incident of %s counts %+v, want %+v", r.records[i].Service, got, want)
		}
	}
}

func TestIncidentsOfOneCulpritDoNotOverlap(t *testing.T) {
	db := failing(0, "web", "db")
	records := replay([]showing{{0, 20, db}, {35, 60, db}}).records
	if len(records) != 2 || records[1].Began.Before(records[0].Ended) {
		t.Errorf("the records are %+v", records)
	}
}

func TestLaterWitnessesCorrectAWrongClock(t *testing.T) {
	records := replay([]showing{{2, 3, failing(-3600, "web", "db")}, {3, 20, failing(0, "web", "db")}}).records
	if len(records) != 1 || !records[0].Began.Equal(noon) {
		t.Errorf("the records are %+v", records)
	}
}

func TestRootCauseKeepsItsStartAndWording(t *testing.T) {
	var h incident.History
	says := func(at, since int, cause inspect.Cause) string {
		c := failing(since, "web", "db")
		c.Cause = cause
		shown, _ := h.Observe(second(at), []inspect.RootCause{c}, nil)
		return shown[0].Says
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
		x.Add(inspect.Incident{Service: "db", Calls: inspect.IncidentCalls{Wanted: 1}, Course: []inspect.IncidentPoint{{At: time.Second}}})
	}
	r := x.Record(x.Details())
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

func TestRecordWithoutAnEndpointHasTheTimesOfItsIncident(t *testing.T) {
	x := replay([]showing{{2, 20, failing(0, "web", "orders", "db")}}).closed[0]
	r := x.Record([]inspect.Incident{{Service: "db", Endpoint: "db-1", Began: second(1)}, {Service: "orders"}})
	if d := r.Details[0]; !d.Began.Equal(noon) || !d.Ended.Equal(r.Ended) {
		t.Errorf("the record of %s lasts from %v to %v", d.Service, d.Began, d.Ended)
	}
}

func TestCallsRecoverWithTheLastInvolvedService(t *testing.T) {
	r := replay([]showing{{2, 30, failing(0, "web", "orders", "db")}},
		ending{24, culprit.Finding{Service: "db", Since: second(20)}},
		ending{30, culprit.Finding{Service: "orders", Since: second(23), Recovery: 3 * time.Second}},
	).records[0]
	if !r.Ended.Equal(second(20)) || !r.Recovered.Equal(second(26)) {
		t.Errorf("the fault ends at %v, and calls recover at %v", r.Ended, r.Recovered)
	}
}
