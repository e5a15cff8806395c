package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

var record = flag.String("record", "", "`folder` to which TestOutages writes what Prometheus scrapes during outages")

const (
	calm     = 30 * time.Second  // before the outage begins
	deploy   = 135 * time.Second // until the first of the members is replaced
	watched  = 180 * time.Second
	scraping = 5 // seconds between scrapes of a member; see everyFifth
	replicas = 4
	load     = 12. // calls a second to each service
)

// outage describes the faults of one service, and the page that they must trigger.
type outage struct {
	service string
	about   string
	pods    int
	steps   []step // after the healthy period
	page    string // the alert that must fire 45 s into the outage, or "" if none may
}

const (
	dimmed = "MurmurationEndpointDimmed"
	fails  = "MurmurationCallsFail"
)

// throttles is the service whose errors have the status 429.
const throttles = "throttles"

// outages all happen at the same time, each to a service of its own.
var outages = []outage{
	{
		"hangs", "is unresponsive for 75 s", 1,
		[]step{{lasts: 75 * time.Second, backend: "hangs-0", what: "stalls", stall: true}},
		fails,
	},
	{
		"refuses", "fails every request with 503 for 75 s", 1,
		[]step{{lasts: 75 * time.Second, backend: "refuses-0", what: "refuses", refuse: 1}},
		fails,
	},
	{
		throttles, "fails every request with 429 for 75 s", 1,
		[]step{{lasts: 75 * time.Second, backend: throttles + "-0", what: "throttles", refuse: 1}},
		fails,
	},
	{
		"overloaded", "has capacity for half of its calls for 75 s", 1,
		[]step{{lasts: 75 * time.Second, backend: "overloaded-0", what: "is slow", slow: 2 * capacity / load}},
		dimmed, // its calls wait for half a minute before any fails
	},
	{
		"stalls", "is unresponsive for 10 s, and half a minute later for 5 s", 1,
		[]step{
			{lasts: 10 * time.Second, backend: "stalls-0", what: "stalls", stall: true}, {lasts: 30 * time.Second},
			{lasts: 5 * time.Second, backend: "stalls-0", what: "stalls", stall: true},
		},
		"",
	},
	{
		"pauses", "pauses for 2 s, three times", 1,
		slices.Repeat([]step{{lasts: 2 * time.Second, backend: "pauses-0", what: "pauses", stall: true}, {lasts: 25 * time.Second}}, 3),
		"",
	},
	{
		"errs", "fails a quarter of its requests with 503 for a minute, which retries mask", 1,
		[]step{{lasts: 60 * time.Second, backend: "errs-0", what: "refuses a quarter", refuse: .25}},
		"",
	},
	{
		"restarts", "has three pods that restart in turn, each of which refuses requests for 8 s", 3,
		[]step{
			{lasts: 8 * time.Second, backend: "restarts-0", what: "restarts", refuse: 1},
			{lasts: 8 * time.Second, backend: "restarts-1", what: "restarts", refuse: 1},
			{lasts: 8 * time.Second, backend: "restarts-2", what: "restarts", refuse: 1},
		},
		"",
	},
}

// recording is what Prometheus scrapes from the members.
type recording struct {
	fleet
	t      *testing.T
	mu     sync.Mutex
	series map[string][]string // a value for each second; "_" if there is none
}

// TestOutages records outages for the tests of the alerts in examples/kubernetes. After the outages all
// members are replaced in turn, as in a rolling restart.
func TestOutages(t *testing.T) {
	if *record == "" {
		t.Skip("records the outages in ../kubernetes/alerts anew, with -record and in three minutes")
	}
	s := defaults()
	s.exporter, s.log = "prometheus", os.Stderr
	o, err := newOperator("")
	if err != nil {
		t.Fatal(err)
	}
	r := &recording{fleet: fleet{settings: s, operator: o, began: time.Now()}, t: t, series: map[string][]string{}}
	for _, o := range outages {
		for i := range o.pods {
			b, err := newBackend(o.service, strconv.Itoa(i), listenTCP)
			if err != nil {
				t.Fatal(err)
			}
			defer b.server.Close()
			if o.service == throttles {
				b.status = http.StatusTooManyRequests
			}
			r.backends = append(r.backends, b)
		}
	}
	ctx, stop := context.WithTimeout(t.Context(), watched)
	defer stop()
	r.stop = stop
	var all sync.WaitGroup
	for i := range replicas {
		all.Go(func() {
			first, end := context.WithTimeout(ctx, deploy+time.Duration(i)*8*time.Second)
			defer end()
			r.runMember(first, i)
			r.runMember(ctx, i+replicas)
		})
	}
	for _, o := range outages {
		all.Go(func() { r.inject(ctx, o) })
	}
	all.Wait()
	for _, o := range outages {
		if err := os.WriteFile(filepath.Join(*record, o.service+".yaml"), []byte(r.test(o)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// inject runs the steps of one outage.
func (r *recording) inject(ctx context.Context, o outage) {
	for _, s := range slices.Concat([]step{{lasts: calm}}, o.steps) {
		r.begin(s)
		select {
		case <-time.After(s.lasts):
		case <-ctx.Done():
			return
		}
		if b := r.backend(s.backend); b != nil {
			b.setFaults(0, 0)
		}
	}
}

// runMember runs one member, which calls all services, until ctx ends.
func (r *recording) runMember(ctx context.Context, number int) {
	r.mu.Lock()
	m, err := r.newMember(context.WithoutCancel(ctx), number, "")
	if err != nil {
		r.mu.Unlock()
		r.t.Error(err)
		r.stop()
		return
	}
	r.mu.Unlock()
	page := httptest.NewServer(m.providers.page)
	defer page.Close()
	var calls sync.WaitGroup
	for _, o := range outages {
		calls.Go(func() { r.drive(ctx, m, o.service, load/replicas) })
	}
	r.scrape(ctx, page.URL, number)
	calls.Wait()
	r.mu.Lock()
	r.cluster.Remove(slices.Index(r.cluster.Members(), m.cluster)) // It must no longer be a seed.
	r.mu.Unlock()
	if err := m.close(); err != nil {
		r.t.Error(err)
	}
}

var (
	sample = regexp.MustCompile(`^(murmuration_client_call_duration_seconds_count|murmuration_service_impact_ratio|murmuration_client_call_failure_total|murmuration_endpoint_phi_ratio)\{(.*)\} (\S+)$`)
	parts  = regexp.MustCompile(`10\.0\.0\.(\d+):.*murmuration_service="([^"]*)"`)
)

// scrape reads a member's metrics as often as Prometheus would, until ctx ends. Members are scraped at different times.
func (r *recording) scrape(ctx context.Context, url string, number int) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			r.read(url, number, int(now.Sub(r.began).Seconds()))
		case <-ctx.Done():
			return
		}
	}
}

func (r *recording) read(url string, number, second int) {
	got, err := pages.Get(url)
	if err != nil {
		r.t.Error(err)
		return
	}
	defer got.Body.Close()
	r.mu.Lock()
	defer r.mu.Unlock()
	lines := bufio.NewScanner(io.LimitReader(got.Body, 1<<20))
	for lines.Scan() {
		if m := sample.FindStringSubmatch(lines.Text()); m != nil && !strings.Contains(m[2], `"idle"`) {
			name := fmt.Sprintf(`%s{instance="10.0.0.%d:6060",%s}`, m[1], number, m[2])
			for len(r.series[name]) < second {
				r.series[name] = append(r.series[name], "_")
			}
			r.series[name] = append(r.series[name], m[3])
		}
	}
	if err := lines.Err(); err != nil || got.StatusCode != http.StatusOK {
		r.t.Error(got.Status, err)
	}
}

// test returns a test for promtool. In it the members are scraped one after the other, each every five seconds.
func (r *recording) test(o outage) string {
	var s strings.Builder
	fmt.Fprintf(&s, "# Four members call a service that %s. They are replaced from second %v on.\n", o.about, deploy.Seconds())
	fmt.Fprintf(&s, "# Recorded by go test -run TestOutages -record ../kubernetes/alerts in examples/observe.\n")
	fmt.Fprintf(&s, "rule_files: [rules.yaml]\nevaluation_interval: 5s\ntests:\n  - interval: 1s\n    input_series:\n")
	for _, name := range slices.Sorted(maps.Keys(r.series)) {
		if m := parts.FindStringSubmatch(name); m[2] == o.service {
			number, _ := strconv.Atoi(m[1])
			fmt.Fprintf(&s, "      - series: '%s'\n        values: '%s'\n", name, everyFifth(r.series[name], number%replicas))
		}
	}
	over, within := 15*time.Second, watched // the period without alerts: the end of the run, or all of it
	for _, step := range o.steps {
		over += step.lasts
	}
	s.WriteString("    promql_expr_test:\n")
	if o.page != "" {
		within -= calm + over
		fmt.Fprintf(&s, "      - eval_time: %v # 45 s after it began\n", calm+45*time.Second)
		fmt.Fprintf(&s, "        expr: count(ALERTS{alertstate=\"firing\",alertname=%q})\n", o.page)
		s.WriteString("        exp_samples: [{labels: '{}', value: 1}]\n")
	}
	fmt.Fprintf(&s, "      - eval_time: %v # no alert fired in this range\n", watched)
	fmt.Fprintf(&s, "        expr: last_over_time(ALERTS{alertstate=\"firing\"}[%v])\n", within)
	return s.String()
}

// everyFifth returns the values of every fifth second, in the notation of promtool.
func everyFifth(values []string, offset int) string {
	var all []string
	missing := 0
	add := func(v string) {
		if missing > 0 {
			all = append(all, fmt.Sprintf("_x%d", missing))
		}
		all, missing = append(all, v), 0
	}
	for i, v := range values {
		if i%scraping == offset && v != "_" {
			add(v)
		} else {
			missing++
		}
	}
	if float64(len(values)) < watched.Seconds()-scraping { // the member has ended
		add("stale")
	}
	return strings.Join(all, " ")
}
