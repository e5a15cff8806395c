package culprit

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

var noon = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)

// from returns the report of a member such as "web-1", whose program is "web", about its calls to a service.
func from(member, service string, c inspect.Culprit, changes ...func(*Report)) Report {
	program, _, _ := strings.Cut(member, "-")
	r := Report{Member: member, Addr: "10.0.0.1:7946", Program: program}
	r.Finding = Finding{Service: service, Culprit: c, Cause: inspect.CauseUnresponsive, Since: noon, Affected: true}
	for _, change := range changes {
		change(&r)
	}
	return r
}

func harmless(r *Report)  { r.Affected = false }
func tolerated(r *Report) { r.Tolerated = true }
func admitted(r *Report)  { r.Admitted = true }
func later(r *Report)     { r.Since = noon.Add(2 * time.Second) }
func strained(r *Report)  { r.Cause = inspect.CauseOverloaded }
func throttled(r *Report) { r.Cause = inspect.CauseThrottling }
func ofPlan(r *Report)    { r.Quota = "plan" }

func TestRoots(t *testing.T) {
	const since = " since 12:00:00 UTC"
	for _, tc := range []struct {
		name    string
		reports []Report
		want    []string
	}{
		{"a healthy fleet", nil, nil},
		{
			"a hang in four tiers",
			[]Report{
				from("web-1", "orders", behind("stock db"), later), from("orders-1", "stock", behind("db"), later),
				from("stock-1", "db", itself), from("stock-2", "db", itself),
			},
			[]string{"db has been unresponsive" + since + "; that affects orders, stock and web, through orders and stock; 4 members say so: look at db"},
		},
		{
			"the name of a program continues a chain",
			[]Report{from("web-1", "orders", itself), from("orders-1", "bank", itself, throttled)},
			[]string{"bank has been throttling requests" + since + "; that affects orders and web, through orders; 2 members say so, but only one from its own calls: look at bank"},
		},
		{
			"a program that names itself",
			[]Report{from("web-1", "orders", itself), from("web-2", "orders", itself), from("orders-1", "orders", itself, strained, admitted)},
			[]string{"orders has been short of CPU" + since + "; that affects orders and web; 3 members say so: look at orders"},
		},
		{
			"a service that only its callers find overloaded",
			[]Report{from("web-1", "orders", itself, strained, admitted)},
			[]string{"orders has been overloaded" + since + "; that affects web; only one member says so: look at orders"},
		},
		{
			"no member calls the culprit",
			[]Report{from("web-1", "orders", behind("db"))},
			[]string{"db has been failing" + since + "; that affects web, through orders; only one member says so: look at db"},
		},
		{
			"no member names the dependency",
			[]Report{from("web-1", "orders", unnamed)},
			[]string{"orders has been unresponsive because of a downstream dependency" + since + "; that affects web; only one member says so: look at the log of orders"},
		},
		{
			"a bad pod",
			[]Report{from("web-1", "orders", endpoint("10.0.1.1:80"), harmless), from("web-2", "orders", endpoint("10.0.1.1:80"), harmless)},
			[]string{"endpoint 10.0.1.1:80 of orders has been unresponsive" + since + "; most calls succeed; 2 members say so: look at 10.0.1.1:80"},
		},
		{
			"a quota explains the failures of a middle tier",
			[]Report{from("web-1", "orders", itself, admitted), from("orders-1", "bank", inspect.Culprit{Kind: inspect.CulpritQuota}, ofPlan)},
			[]string{"the quota plan for bank has been exhausted" + since +
				"; that affects orders and web, through orders; 2 members say so, but only one from its own calls: look at plan"},
		},
		{
			"a flood",
			[]Report{from("job-1", "db", flood), from("stock-1", "db", itself, later), from("web-1", "stock", behind("db"), later)},
			[]string{"a replica of job has been flooding db with several times its usual traffic" + since +
				"; that affects job, stock and web, through stock; 3 members say so: look at job-1 (10.0.0.1:7946)"},
		},
		{
			"a flood by several replicas",
			[]Report{from("job-1", "db", flood), from("job-2", "db", flood)},
			[]string{"several replicas of job have been flooding db with several times their usual traffic" + since + "; that affects job; 2 members say so: look at job"},
		},
		{
			"a replica that reaches none of its dependencies",
			[]Report{from("stock-1", "db", ownPath), from("stock-1", "tax", ownPath), from("web-1", "stock", endpoint("10.0.0.1:80"), harmless)},
			[]string{"a replica of stock has been unable to reach db" + since +
				", although other replicas reach it; that affects stock; 2 members say so, but only one from its own calls: look at stock-1 (10.0.0.1:7946)"},
		},
	} {
		var got []string
		for _, c := range Roots(tc.reports) {
			got = append(got, c.Says)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s:\n got %q\nwant %q", tc.name, got, tc.want)
		}
	}
}

func TestWhereToLook(t *testing.T) {
	for _, tc := range []struct {
		name    string
		reports []Report
		want    string
	}{
		{"two faults", []Report{from("web-1", "orders", behind("db")), from("web-1", "search", itself)}, "db search"},
		{"a victim that has a fault too", []Report{from("web-1", "orders", behind("db"), admitted), from("orders-1", "db", itself)}, "db orders"},
		{"an optional dependency excuses nothing", []Report{from("web-1", "orders", itself), from("orders-1", "ads", itself, tolerated)}, "ads orders"},
		{"nor does a bad pod that costs no call", []Report{from("web-1", "orders", itself), from("orders-1", "db", endpoint("db-2"), harmless)}, "db-2 orders"},
		{"a cycle above the culprit", []Report{from("a-1", "b", itself), from("b-1", "a", itself), from("b-1", "db", itself)}, "db"},
		{"a cycle begins where calls failed first", []Report{from("web-1", "a", itself, later), from("a-1", "b", itself), from("b-1", "a", itself, later)}, "b"},
		{"a service that leads into a cycle", []Report{from("web-1", "x", itself), from("x-1", "a", itself, later), from("a-1", "b", itself, later), from("b-1", "a", itself, later)}, "a"},
		{"a service that calls itself", []Report{from("a-1", "a", itself)}, "a"},
		{"most callers find the whole service at fault", []Report{from("web-1", "db", endpoint("db-2")), from("web-2", "db", itself), from("web-3", "db", itself)}, "db"},
		{"each caller names another pod", []Report{from("web-1", "db", endpoint("db-1")), from("web-2", "db", endpoint("db-2")), from("web-3", "db", endpoint("db-3"))}, "db"},
		{"victims repeat a bad pod's service", []Report{from("web-1", "stock", behind("db")), from("stock-1", "db", endpoint("db-2"))}, "db-2"},
		{"a bad pod is the member that is cut off", []Report{from("web-1", "stock", endpoint("10.0.0.1:80")), from("inventory-1", "db", ownPath)}, "inventory-1"},
		{"another caller complains of the service too", []Report{from("web-1", "db", ownPath), from("web-2", "db", itself)}, "db"},
		{"only a bad pod has named the dependency", []Report{from("web-1", "stock", behind("db")), from("web-2", "stock", endpoint("stock-2"))}, "stock-2"},
	} {
		var got []string
		for _, c := range Roots(tc.reports) {
			got = append(got, c.LookAt)
		}
		slices.Sort(got)
		if strings.Join(got, " ") != tc.want {
			t.Errorf("%s: got %q, want %s", tc.name, got, tc.want)
		}
	}
}

func TestAWrongClockDoesNotMoveTheBeginning(t *testing.T) {
	wrong := from("web-3", "db", itself, func(r *Report) { r.Since = time.Unix(0, 0) })
	if got := Roots([]Report{from("web-1", "db", itself), from("web-2", "db", itself, later), wrong})[0].Since; !got.Equal(noon) {
		t.Errorf("since %v", got)
	}
}

// drawReports returns the reports of a fleet whose members say anything about the given number of services.
func drawReports(r *rand.Rand, members, services int) (reports []Report) {
	name := func() string { return fmt.Sprint("s", r.IntN(services)) }
	for i := range members {
		c := []inspect.Culprit{itself, unnamed, behind(name()), behind(name() + " " + name()), endpoint(name()), ownPath, flood}[r.IntN(7)]
		report := from(fmt.Sprint(name(), "-", i), name(), c)
		report.Affected, report.Tolerated, report.Admitted = r.IntN(5) > 0, r.IntN(9) == 0, r.IntN(9) == 0
		reports = append(reports, report)
	}
	return reports
}

func TestAnyReportsHaveBoundedRootsInAnyOrder(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 0))
		reports := drawReports(r, 1+r.IntN(1+int(seed)), 1+r.IntN(1+int(seed)))
		roots := Roots(reports)
		if len(roots) == 0 || len(roots) > MaxRoots {
			t.Fatalf("seed %d: %d root causes", seed, len(roots))
		}
		for _, c := range roots {
			if c.LookAt == "" || c.Kind == "" || max(len(c.Affected), len(c.Through), len(c.Paths)) > maxListed {
				t.Fatalf("seed %d: %+v", seed, c)
			}
		}
		r.Shuffle(len(reports), func(i, j int) { reports[i], reports[j] = reports[j], reports[i] })
		if shuffled := Roots(reports); !reflect.DeepEqual(shuffled, roots) {
			t.Fatalf("seed %d: another order gives\n%+v\ninstead of\n%+v", seed, shuffled, roots)
		}
	}
}

// BenchmarkRoots has as many reports as 60 programs send at most if each has one failing dependency.
func BenchmarkRoots(b *testing.B) {
	reports := drawReports(rand.New(rand.NewPCG(1, 0)), 1000, 60)
	for b.Loop() {
		Roots(reports)
	}
}
