package member_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestFirstReportGetsVerdict checks that a member gets the verdict about an endpoint as soon as it
// first reports it, even if many endpoints make refreshes rare.
func TestFirstReportGetsVerdict(t *testing.T) {
	for _, endpoints := range []int{2, model.MaxEndpoints} {
		s := newAggregator(t)
		about := func(i int) wire.ReportRow {
			return wire.ReportRow{Service: "svc", Health: 255, Sample: model.Sample{
				Endpoint: fmt.Sprint("pod-", i), AdmitRatio: model.AdmitAll, Timeout: time.Second, Totals: model.Totals{Demand: 1, OK: 1},
			}}
		}
		for i := range endpoints {
			s.report(s.others[0], about(i))
		}
		s.tick()
		for i := range 2 {
			s.report(s.others[1], about(i))
			if out := s.tick(); !slices.ContainsFunc(out.Sends, func(x member.Send) bool { return x.To == s.others[1] }) {
				t.Errorf("%d endpoints: no answer to the first report about number %d", endpoints, i)
			}
		}
	}
}

// TestVerdictsAreRepeatedInTime checks that each verdict is refreshed before it expires, also after
// an incident, and however many endpoints the service has.
func TestVerdictsAreRepeatedInTime(t *testing.T) {
	const expires = 15 * time.Second // while the endpoint is healthy
	for _, endpoints := range []int{2, model.MaxEndpoints} {
		s := newAggregator(t)
		totals := make([]model.Totals, endpoints)
		heard := map[string]time.Duration{}
		states := map[wire.State]bool{}
		for tick := range 400 {
			for i := range totals {
				if n := &totals[i]; i == 0 && tick >= 40 && tick < 60 {
					n.Demand, n.FailFast = n.Demand+10, n.FailFast+10
				} else {
					n.Demand, n.OK = n.Demand+10, n.OK+10
				}
				for _, member := range s.others[:2] {
					s.report(member, wire.ReportRow{Service: "svc", Health: 255, Sample: model.Sample{
						Endpoint: fmt.Sprint("pod-", i), AdmitRatio: model.AdmitAll, Timeout: time.Second, Totals: totals[i],
					}})
				}
			}
			for _, x := range s.tick().Sends {
				m, err := wire.Decode(x.Data)
				if err != nil || m.Verdicts == nil || x.To != s.others[0] {
					continue
				}
				for _, row := range m.Verdicts.Rows {
					if last, ok := heard[row.Endpoint]; ok && s.now-last >= expires {
						t.Fatalf("%d endpoints, tick %d: nothing about %s for %v", endpoints, tick, row.Endpoint, s.now-last)
					}
					heard[row.Endpoint], states[row.State] = s.now, true
				}
			}
		}
		if len(heard) != endpoints || len(states) < 2 {
			t.Errorf("%d endpoints: heard about %d, in the states %v", endpoints, len(heard), states)
		}
	}
}

// TestAggregatorSendsNothingToItself checks that an aggregator does not respond to its own reports.
func TestAggregatorSendsNothingToItself(t *testing.T) {
	roster := member.NewRoster(names(3))
	self := roster.Names[0]
	n := member.New(self, 1)
	n.SetMembers(roster)
	sample := model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll, Timeout: time.Second}
	for tick := range 20 {
		sample.Totals.Demand += 10
		sample.Totals.FailSlow += 10
		now := time.Hour + time.Duration(tick)*aggregator.Tick
		out := n.Tick(now, []member.Samples{{Service: "svc", Endpoints: []model.Sample{sample}}}, 255)
		if slices.ContainsFunc(out.Sends, func(s member.Send) bool { return s.To == self }) {
			t.Fatalf("the aggregator sends a message to itself in tick %d", tick)
		}
	}
}
