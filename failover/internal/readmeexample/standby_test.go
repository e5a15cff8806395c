package readmeexample

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

const (
	replicas = 3
	warmUp   = 10 * time.Second
	outage   = time.Minute
	recovery = 15 * time.Second
	// detection is how long after the first failure a POST may still begin and fail, with a check.
	detection = 2 * time.Second
)

func TestFailoverToAHealthyStandby(t *testing.T) {
	testenv.SlowOnly(t, "takes 90 s, or 4 minutes with the race detector")
	mixed := []string{http.MethodGet, http.MethodPost}
	var cases sync.WaitGroup // t.Parallel would run only one case for each core
	for _, fault := range []string{"killed", "hangs", "503"} {
		for name, r := range map[string]role{
			"no check":                 {Methods: mixed, Every: 50 * time.Millisecond},
			"check":                    {Methods: mixed, Every: 50 * time.Millisecond, Check: true},
			"check, one POST a second": {Methods: mixed[1:], Every: replicas * time.Second, Check: true},
		} {
			cases.Go(func() {
				t.Run(fault+", "+name, func(t *testing.T) { judge(t, fault, r.Check, runOutage(t, fault, r)) })
			})
		}
		// Under the race detector, all cases together need most of two cores. On a slower machine
		// they starve each other, and the healthy standbys time out.
		if testenv.RaceDetector {
			cases.Wait()
		}
	}
	cases.Wait()
}

// runOutage returns the calls of all replicas, in the order in which they began.
func runOutage(t *testing.T, fault string, r role) (all []call) {
	standby := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		time.Sleep(150*time.Millisecond + random.N(300*time.Millisecond))
		_, _ = io.WriteString(w, "standby")
	}))
	t.Cleanup(standby.Close)
	primary := start(t, role{})
	r.Primary, r.Standby = primary.addr, standby.URL
	var fleet []*process
	for range replicas {
		p := start(t, r)
		fleet, r.Seeds = append(fleet, p), append(r.Seeds, p.addr)
	}

	time.Sleep(warmUp)
	if fault == "killed" {
		noError(t, primary.Process.Kill())
		time.Sleep(outage)
	} else {
		noError(t, json.NewEncoder(primary.in).Encode(fault))
		time.Sleep(outage)
		noError(t, json.NewEncoder(primary.in).Encode("none"))
		time.Sleep(recovery)
	}

	for _, p := range fleet {
		noError(t, p.in.Close())
	}
	for _, p := range fleet {
		var calls []call
		noError(t, p.out.Decode(&calls))
		all = append(all, calls...)
	}
	slices.SortFunc(all, func(a, b call) int { return a.Began.Compare(b.Began) })
	return all
}

func judge(t *testing.T, fault string, check bool, calls []call) {
	failed := slices.DeleteFunc(slices.Clone(calls), func(c call) bool { return c.Err == "" })
	var span time.Duration
	var forbidden []call
	for _, c := range failed {
		span = c.Began.Sub(failed[0].Began)
		if c.Method == http.MethodGet || check && c.Began.Sub(failed[0].Ended) > detection {
			forbidden = append(forbidden, c)
		}
	}
	t.Logf("%d of %d calls failed, which began within %v", len(failed), len(calls), span.Round(time.Millisecond))
	if len(forbidden) > 0 {
		t.Errorf("%d of them must not fail, such as %+v", len(forbidden), forbidden[0])
	}
	if !slices.ContainsFunc(calls, func(c call) bool { return c.Server == "standby" }) {
		t.Error("no call has reached the standby")
	}
	if check && fault != "killed" && !slices.ContainsFunc(calls[len(calls)-replicas:], func(c call) bool { return c.Server == "primary" }) {
		t.Errorf("calls have not returned to the primary %v after its recovery", recovery)
	}
}
