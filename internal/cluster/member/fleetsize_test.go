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
	"github.com/murmuration-go/murmuration/internal/quota"
)

// reporters is an aggregator of "svc" to which the members of a fleet report in turn, once a tick.
type reporters struct {
	tb     testing.TB
	node   *member.Member
	roster *member.Roster
	self   string
	others []string
	now    time.Duration
	sent   int
}

func newReporters(tb testing.TB, members int) *reporters {
	var all []string
	for i := range members {
		all = append(all, fmt.Sprintf("shop-7d9f-%05d-0123456789abcdef", i*7919%members))
	}
	f := &reporters{tb: tb, roster: member.NewRoster(all), now: time.Hour}
	f.self = f.roster.Top("svc")[0]
	f.others = slices.DeleteFunc(all, func(name string) bool { return name == f.self })
	f.restart()
	return f
}

// restart replaces the aggregator with one that has received no reports.
func (f *reporters) restart() {
	f.node = member.New(f.self, 1)
	f.node.SetMembers(f.roster)
}

// reportFiller fills in the report of a member in a round, given the size of the fleet.
type reportFiller func(r *wire.Report, members, from, round int)

// report delivers the next member's report, after a tick if a round begins. It returns the number of
// messages that the report causes.
func (f *reporters) report(fill reportFiller) int {
	from, round := f.sent%len(f.others), f.sent/len(f.others)
	if from == 0 {
		f.node.Tick(f.now, nil, 255)
	}
	f.sent++
	f.now += aggregator.Tick / time.Duration(len(f.others))
	r := wire.Report{Origin: wire.Origin{Member: f.others[from], Incarnation: 1, Seq: uint64(f.sent)}}
	fill(&r, f.roster.Len(), from, round)
	data, err := wire.AppendReport(nil, &r)
	if err != nil {
		f.tb.Fatal(err)
	}
	return len(f.node.Deliver(f.now, data).Sends)
}

// warmUp lets all members report until the aggregator responds.
func (f *reporters) warmUp(fill reportFiller) {
	for range 4 * len(f.others) {
		f.report(fill)
	}
}

// rateReport wants twice the limit.
func rateReport(r *wire.Report, members, from, round int) {
	limit := float64(members)
	r.Quotas = []wire.QuotaRow{{Name: "svc", Report: quota.Report{Want: 1 + float64(from%3), Next: 1, Limit: limit, Burst: limit, Used: float64(round) / 4}}}
}

func urgentRateReport(r *wire.Report, members, from, round int) {
	rateReport(r, members, from, round)
	r.Quotas[0].Urgent = true
}

// learnedRateReport has another limit each time, as if from response headers.
func learnedRateReport(r *wire.Report, members, from, round int) {
	rateReport(r, members, from, round)
	r.Quotas[0].Limit += float64((from + round) % 16)
}

func pausedRateReport(r *wire.Report, members, from, round int) {
	urgentRateReport(r, members, from, round)
	r.Quotas[0].Pause = time.Minute
}

// fullSlotsReport goes through a cycle of waiting for a slot, using it, and being idle. The limit
// covers half of the demand.
func fullSlotsReport(r *wire.Report, members, from, round int) {
	limit := float64(members / 3)
	q := quota.Report{Next: 1, Urgent: true, Held: true, Limit: limit, Burst: limit}
	switch (from + round) % 3 {
	case 0:
		q.Want = 1
	case 1:
		q.Want, q.Used = 1, 1
	}
	r.Quotas = []wire.QuotaRow{{Name: "svc", Report: q}}
}

// lastSlotReport takes and frees the last slot in turn.
func lastSlotReport(r *wire.Report, _, from, round int) {
	q := quota.Report{Next: 1, Urgent: true, Held: true, Limit: 1, Burst: 1}
	if from%2 == round%2 && from < 2 {
		q.Want, q.Used = 1, 1
	}
	r.Quotas = []wire.QuotaRow{{Name: "svc", Report: q}}
}

func urgentBudgetReport(r *wire.Report, _, _, round int) {
	retries := quota.RetryReport{Lent: float64(round), Borrowed: float64(round), Spent: float64(round), Capacity: 20, Waiting: 1, Request: uint64(round)}
	r.Quotas = []wire.QuotaRow{{Name: member.BudgetName("svc"), Report: quota.Report{Want: 1, Next: 1, Urgent: true, Retries: retries}}}
}

func healthyServiceReport(r *wire.Report, _, _, round int) {
	calls := uint64(round)
	sample := model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll, Totals: model.Totals{Demand: calls, OK: calls}}
	r.Rows = []wire.ReportRow{{Service: "svc", Health: 255, Sample: sample}}
}

func failingServiceReport(r *wire.Report, members, from, round int) {
	healthyServiceReport(r, members, from, round)
	r.Rows[0].Totals = model.Totals{Demand: uint64(round), FailFast: uint64(round)}
}

// reportOnEverything is about a service, its retry budget and a quota.
func reportOnEverything(r *wire.Report, members, from, round int) {
	var rate wire.Report
	rateReport(&rate, members, from, round)
	healthyServiceReport(r, members, from, round)
	urgentBudgetReport(r, members, from, round)
	r.Quotas = append(r.Quotas, rate.Quotas...)
}

func forEachFleetSize(b *testing.B, name string, run func(b *testing.B, f *reporters)) {
	for _, members := range []int{30, 300, 1000, 4096} {
		b.Run(fmt.Sprint(name, "/", members), func(b *testing.B) {
			b.ReportAllocs()
			run(b, newReporters(b, members))
		})
	}
}

// BenchmarkFleetReport measures an aggregator's work for one report, with its part of a tick and the
// encoding of the report. It should not grow with the fleet.
func BenchmarkFleetReport(b *testing.B) {
	for _, kind := range []struct {
		name string
		fill reportFiller
	}{
		{"rate", rateReport},
		{"urgentRate", urgentRateReport},
		{"learnedRate", learnedRateReport},
		{"pausedRate", pausedRateReport},
		{"fullSlots", fullSlotsReport},
		{"lastSlot", lastSlotReport},
		{"urgentBudget", urgentBudgetReport},
		{"healthyService", healthyServiceReport},
		{"failingService", failingServiceReport},
	} {
		forEachFleetSize(b, kind.name, func(b *testing.B, f *reporters) {
			f.warmUp(kind.fill)
			for b.Loop() {
				f.report(kind.fill)
			}
		})
	}
}

// BenchmarkFleetFirstReport measures the work for a member's first report, as in a mass join. It
// should not grow with the fleet.
func BenchmarkFleetFirstReport(b *testing.B) {
	forEachFleetSize(b, "everything", func(b *testing.B, f *reporters) {
		for b.Loop() {
			if f.sent%len(f.others) == 0 {
				f.restart()
			}
			f.report(reportOnEverything)
		}
	})
}

// BenchmarkFleetDeparture measures an aggregator's tick after half of the members have gone. It
// should grow at most in proportion to the fleet.
func BenchmarkFleetDeparture(b *testing.B) {
	forEachFleetSize(b, "everything", func(b *testing.B, f *reporters) {
		rest := member.NewRoster(slices.Concat(f.others[:len(f.others)/2], []string{f.self}))
		for b.Loop() {
			b.StopTimer()
			f.restart()
			f.warmUp(reportOnEverything)
			b.StartTimer()
			f.node.SetMembers(rest)
			f.node.Tick(f.now, nil, 255)
		}
	})
}

// BenchmarkFleetAsk measures a member's work for sending an urgent report. It should not grow with
// the fleet.
func BenchmarkFleetAsk(b *testing.B) {
	forEachFleetSize(b, "rate", func(b *testing.B, f *reporters) {
		for b.Loop() {
			f.node.Ask(f.now, wants("other", true))
		}
	})
}

// TestUrgentReportsCauseFewMessages checks that the messages for one urgent report do not grow with
// the fleet: there is the response, and at most one to a member whose slots change.
func TestUrgentReportsCauseFewMessages(t *testing.T) {
	for name, fill := range map[string]reportFiller{"full": fullSlotsReport, "last slot": lastSlotReport} {
		for _, members := range []int{10, 30, 300} {
			f := newReporters(t, members)
			f.warmUp(fill)
			reports, messages := 6*len(f.others), 0
			for range reports {
				messages += f.report(fill)
			}
			if messages < reports || messages > 2*reports {
				t.Errorf("%s: %d reports from %d members cause %d messages", name, reports, members, messages)
			}
		}
	}
}
