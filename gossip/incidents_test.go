package gossip

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestFleetRecordsIncident lets a fleet go through a stall, during which one member runs in shadow
// mode. Every member must have one record of it, with the right counts, and a member that joins
// later must receive it.
func TestFleetRecordsIncident(t *testing.T) {
	testenv.ParallelCPUBound(t)
	n := min(size(t), 8)
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, n, 6)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		watcher := n - 1
		f.members[watcher].Suspend()
		rng := rand.New(rand.NewPCG(6, 1))
		type made struct {
			at            time.Time
			refused, fail bool
		}
		calls := make([][]made, n)
		healthy := true
		steps := 0
		load := func() { // low traffic, so that each member follows the cluster's verdicts
			if steps++; steps%lowTrafficSteps != 0 {
				return
			}
			for i, ep := range f.eps {
				a, spread := ep.Advice(), rng.Uint32()
				c := made{at: time.Now()}
				if c.refused = !ep.Admit(a.AdmitRatio, spread); c.refused {
					ep.Refused(inspect.Critical, spread)
				} else {
					ep.CountDemand(spread)
					at := ep.Send(a, 200*time.Millisecond, false, spread)
					if c.fail = !healthy; c.fail {
						at.End(model.Slow, 200*time.Millisecond)
					} else {
						at.End(model.Success, 5*time.Millisecond)
					}
				}
				calls[i] = append(calls[i], c)
			}
		}
		during := func(d time.Duration) {
			for range d / (tick / 5) {
				load()
				time.Sleep(tick / 5)
			}
		}
		during(15 * time.Second)
		for _, m := range f.members {
			if all := m.Incidents(); len(all) > 0 {
				t.Fatalf("an incident while all was well: %+v", all[0])
			}
		}
		healthy = false
		during(20 * time.Second)
		healthy = true
		f.until(t, "records everywhere", 2*time.Minute, func() bool {
			load()
			for _, m := range f.members {
				if len(m.Incidents()) == 0 {
					return false
				}
			}
			return true
		})
		during(15 * time.Second)
		for i, m := range f.members {
			all := m.Incidents()
			if len(all) != 1 {
				t.Fatalf("member %d has %d records", i, len(all))
			}
			r := all[0]
			if r.Member != m.name || r.Service != "payments" || r.Endpoint != "eu" || r.Cut || r.FoundBy != inspect.SourceCluster ||
				r.Evidence.Aggregator == "" || r.Evidence.Failures == 0 || r.LowestAdmitRatio > .5 || r.Retries != inspect.RetryNone || r.Recovery == 0 || len(r.Course) == 0 {
				t.Errorf("member %d: %+v", i, r)
			}
			// Late in a stall the fleet sends about one probe a second, at random, so it may not see the end.
			lasted := r.Ended.Sub(r.Began)
			least := 15 * time.Second
			if r.LowerBound {
				least = 5 * time.Second
			}
			plausible := least <= lasted && lasted <= 21*time.Second
			if r.RootCause.Service != "payments" || !plausible || r.Recovered.Before(r.Ended) {
				t.Errorf("member %d: the incident has lasted %v, and has the root cause %+v", i, lasted, r.RootCause)
			}
			var want inspect.IncidentCalls
			from, to := restrictedPeriod(&r)
			for _, c := range calls[i] {
				switch {
				case c.at.Before(from) || c.at.After(to):
					if c.refused {
						t.Errorf("member %d: a call was refused at %v, but the restriction lasted from %v to %v", i, c.at, from, to)
					}
					continue
				case c.refused:
					want.Refused++
				case c.fail:
					want.Failed++
				}
				want.Wanted++
			}
			want.Attempts = want.Wanted - want.Refused
			// The record's times are rounded to milliseconds, and a call may fall in between.
			near := func(a, b uint64) bool { return max(a, b)-min(a, b) <= 2 }
			if c := r.Calls; c.Refused != want.Refused || !near(c.Wanted, want.Wanted) || !near(c.Attempts, want.Attempts) || !near(c.Failed, want.Failed) {
				t.Errorf("member %d: calls %+v, want %+v", i, r.Calls, want)
			}
			if w := r.Would; (i == watcher) != r.Shadow || r.Shadow != (w.Refuse.Failed > want.Failed/2) || r.Shadow == (want.Refused > 0) {
				t.Errorf("member %d: shadow mode %v, would have refused %+v; calls %+v", i, r.Shadow, w, want)
			}
		}

		m, err := joinOpen(network.With(t.Context(), f.net.Open), Config{
			Cluster: "test", Bind: "10.0.0.99:7960", AllowPlaintext: true, Seeds: []string{f.members[watcher].Addr()}, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		f.members = append(f.members, m)
		want := f.members[watcher].Incidents()
		want[0].Course = nil
		want[0].RootCause.Paths = nil
		if got := m.Incidents(); !reflect.DeepEqual(got, want) {
			t.Errorf("the newcomer knows of %+v, want %+v", got, want)
		}
	})
}

// TestHostileIncidents hands a member more incidents than it keeps, some of them several times, and
// others that say that they are its own.
func TestHostileIncidents(t *testing.T) {
	now := time.Now()
	record := func(member string, i int) *Incident {
		at := now.Add(time.Duration(i-1000) * time.Second).UTC().Truncate(time.Millisecond)
		return &Incident{Version: 1, ID: fmt.Sprintf("%s/%d", member, i), Member: member, Service: "s", Endpoint: "e", Began: at, Ended: at}
	}
	state := func(all ...*Incident) []byte {
		var x incidents
		for _, r := range all {
			x.all = append(x.all, r) // in this order
		}
		return x.appendTo(nil)
	}
	x := incidents{self: "me"}
	own := record("me", 500)
	x.add(own)
	x.merge(now, state(record("a", 1), record("a", 1), record("me", 501), record("a", 3), record("a", 2)))
	x.merge(now, append(state(record("a", 4)), 0xff, 0xff, 0xff, 0xff, 0x7f))
	var ids []string
	for _, r := range x.list() {
		ids = append(ids, r.ID)
	}
	if want := []string{"me/500", "a/4", "a/3", "a/2", "a/1"}; !slices.Equal(ids, want) {
		t.Errorf("kept %q, want %q", ids, want)
	}
	for i := range 3 * maxIncidents {
		x.merge(now, state(record("b", i)))
	}
	if all := x.list(); len(all) != maxIncidents || all[0].ID != own.ID || all[1].ID != "b/299" || all[99].ID != "b/201" {
		t.Errorf("%d kept, from %s to %s", len(all), all[0].ID, all[len(all)-1].ID)
	}

	large := make([]*Incident, maxIncidents)
	for i := range large {
		large[i] = record("c", i)
		large[i].Override = strings.Repeat("o", 3000)
	}
	if n := len(state(large...)); n > maxIncidentState || n < maxIncidentState-2*incident.MaxHandoverBytes {
		t.Errorf("%d bytes for incidents", n)
	}
}

// restrictedPeriod returns the time that the counts of a record cover.
func restrictedPeriod(r *Incident) (from, to time.Time) {
	from = r.Began
	if first := r.Course[0]; first == (inspect.IncidentPoint{At: first.At, AdmitRatio: 1}) {
		from = from.Add(first.At)
	}
	return from, r.Began.Add(r.Course[len(r.Course)-1].At)
}
