package console_test

import (
	"bufio"
	"context"
	"encoding/json"
	"flag"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func TestMain(m *testing.M) {
	flag.Parse()
	_ = flag.Set("test.parallel", "16") // parallel tests mostly wait for members or for Node.js
	goleak.VerifyTestMain(m)
}

const patience = time.Minute

var quiet = console.Options{Logger: slog.New(slog.DiscardHandler)}

// snapshot has the fields that the package comment documents for api/v1/snapshot.
type snapshot struct {
	Seq              uint64                 `json:"seq"`
	At               time.Time              `json:"at"`
	Cluster          string                 `json:"cluster"`
	Zone             string                 `json:"zone"`
	Health           diagnostics.Health     `json:"health"`
	Members          []diagnostics.Member   `json:"members"`
	MembersLeftOut   int                    `json:"members_left_out"`
	Services         []inspect.Service      `json:"services"`
	Ongoing          []gossip.Incident      `json:"ongoing_incidents"`
	Endpoints        []endpoint             `json:"endpoints"`
	EndpointsLeftOut int                    `json:"endpoints_left_out"`
	Decisions        []diagnostics.Decision `json:"decisions"`
	Budgets          []diagnostics.Budget   `json:"budgets"`
	Queues           []diagnostics.Queue    `json:"queues"`
	Active           []model.Active         `json:"active"`
	Quotas           []quotaRow             `json:"quotas"`
	Overrides        []gossip.Override      `json:"overrides"`
	Writable         bool                   `json:"writable"`
	Signs            bool                   `json:"signs"`
	HistoryWithout   int                    `json:"history_without"`
	Incidents        int                    `json:"incidents"`
	LastIncident     string                 `json:"last_incident"`
}

// quotaRow has the fields that the package comment documents for quotas.
type quotaRow struct {
	Name                          string
	Limit, Level                  float64
	Learned, Held                 bool
	DecidedBy                     string `json:"decided_by"`
	Wanted, Needed, Others        float64
	Paused                        time.Duration
	Waiting                       float64
	Used, Refused, Waited, Denied float64
	RecentlyDenied                bool `json:"recently_denied"`
	RecentlyWaited                bool `json:"recently_waited"`
}

type endpoint struct {
	diagnostics.Endpoint
	Load *struct {
		AdmitRatio float64 `json:"phi"`

		Wanted, OK, Failed, Rejected, Retries, Demand float64
	} `json:"load"`
	Last     *diagnostics.Decision `json:"last"`
	Verdicts []diagnostics.Verdict `json:"verdicts"`
}

type history struct {
	Without int `json:"without"`
	Series  []struct {
		Service, Endpoint string
		At                []int64
		AdmitRatio        []float64 `json:"phi"`

		Wanted, OK, Failed, Rejected, Retries, Demand []float64
	} `json:"series"`
}

// fail makes a call, which times out if the endpoint's advice admits it.
func fail(ep *upstream.Endpoint) {
	a, spread := ep.Advice(), random.Uint32()
	ep.CountDemand(spread)
	if ep.Admit(a.AdmitRatio, random.N[uint32](65536)) {
		ep.Send(a, 200*time.Millisecond, false, spread).End(model.Slow, 200*time.Millisecond)
	}
}

func serve(t testing.TB, h http.Handler) *httptest.Server {
	t.Helper()
	return nettest.NewServer(t, h)
}

// get sends a GET request and returns the response and its body.
func get(t testing.TB, url string) (*http.Response, string) {
	t.Helper()
	r, err := nettest.Client(t).Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r, string(b)
}

// read decodes a JSON response and fails the test if that has an unknown field.
func read[T any](t testing.TB, url string) (v T) {
	t.Helper()
	r, body := get(t, url)
	if r.StatusCode != http.StatusOK || r.Header.Get("Content-Type") != "application/json" {
		t.Fatalf("%s: %s, %s: %s", url, r.Status, r.Header.Get("Content-Type"), body)
	}
	decode(t, body, &v)
	return v
}

func decode(t testing.TB, body string, v any) {
	t.Helper()
	d := json.NewDecoder(strings.NewReader(body))
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		t.Fatalf("%v in %s", err, body)
	}
}

// stream is an event stream as its viewer reads it.
type stream struct {
	response *http.Response
	lines    *bufio.Reader
	leave    context.CancelFunc
}

func watch(t testing.TB, url string) *stream {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := nettest.Client(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return &stream{resp, bufio.NewReader(resp.Body), cancel}
}

// next waits for the next event and returns its snapshot.
func (s *stream) next(t testing.TB) (v snapshot) {
	t.Helper()
	name := ""
	for {
		line, err := s.lines.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if n, ok := strings.CutPrefix(line, "event: "); ok {
			name = strings.TrimSpace(n)
		}
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			if name != "snapshot" {
				t.Fatalf("an event %q", name)
			}
			decode(t, data, &v)
			return v
		}
	}
}
