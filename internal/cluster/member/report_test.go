package member_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// manySamples returns services whose endpoints have long names and traffic.
func manySamples(services, endpoints int) (all []member.Samples) {
	for i := range services {
		u := member.Samples{Service: fmt.Sprintf("service-%050d", i)}
		for j := range endpoints {
			u.Endpoints = append(u.Endpoints, model.Sample{
				Endpoint: fmt.Sprintf("endpoint-%050d", j), AdmitRatio: model.AdmitAll, Timeout: time.Second,
				Totals: model.Totals{Demand: uint64(100*i + j + 1), OK: 1 << 40, OKLatency: time.Duration(1<<52) * time.Microsecond},
			})
		}
		all = append(all, u)
	}
	return all
}

// TestSplitReports checks that a member that uses many services reports all of them, each row to
// the three aggregators of its service, in messages within the size limit.
func TestSplitReports(t *testing.T) {
	const services, endpoints = 40, 20
	names := []string{"self", "a", "b", "c", "d", "e", "f", "g"}
	n := member.New("self", 1)
	roster := member.NewRoster(names)
	n.SetMembers(roster)
	peers := map[string]*member.Member{}
	for _, name := range names[1:] {
		peers[name] = member.New(name, 1)
		peers[name].SetMembers(roster)
	}
	samples := manySamples(services, endpoints)
	now := time.Hour
	out := n.Tick(now, samples, 255)
	rows := map[string]int{}
	seqs := map[uint64]bool{}
	var total uint64
	for _, s := range out.Sends {
		if len(s.Data) > wire.MaxMessage {
			t.Errorf("a message of %d bytes", len(s.Data))
		}
		m, err := wire.Decode(s.Data)
		if err != nil {
			t.Fatal(err)
		}
		if seqs[m.Report.Origin.Seq] {
			t.Errorf("two messages have number %d", m.Report.Origin.Seq)
		}
		seqs[m.Report.Origin.Seq] = true
		for _, r := range m.Report.Rows {
			rows[r.Service+"/"+r.Endpoint]++
		}
		peers[s.To].Deliver(now, s.Data)
	}
	for _, p := range peers {
		st := p.Stats()
		total += st.Reports
		if st.Dropped != [member.NumDrops]uint64{} {
			t.Errorf("dropped %v", st.Dropped)
		}
	}
	total += n.Stats().Reports
	if len(rows) < services*endpoints*2/3 || total != 3*services*endpoints {
		t.Errorf("%d endpoints and %d rows reported, want %d rows", len(rows), total, 3*services*endpoints)
	}
	// The verdicts come back in the same way.
	for name, p := range peers {
		for _, s := range p.Tick(now+aggregator.Tick, nil, 255).Sends {
			if s.To != "self" || len(s.Data) > wire.MaxMessage {
				t.Errorf("%s sends %d bytes to %s", name, len(s.Data), s.To)
			}
			n.Deliver(now, s.Data)
		}
	}
	if got, want := n.Stats().Verdicts, total-n.Stats().Reports; got != want {
		t.Errorf("%d verdicts were heard, want %d", got, want)
	}
}

// TestConstantWork checks that the messages sent depend on whether there is traffic, not on its
// outcomes, and that they end soon after the traffic.
func TestConstantWork(t *testing.T) {
	counts := map[string][]int{}
	for _, c := range []struct {
		name string
		see  func(*model.Totals)
	}{
		{"ok", func(t *model.Totals) { t.OK++ }},
		{"slow", func(t *model.Totals) { t.FailSlow++ }},
		{"refused", func(t *model.Totals) { t.FailFast++ }},
		{"nothing yet", func(t *model.Totals) {}},
	} {
		s := newMember(t)
		for tick := range 60 {
			if tick < 20 {
				e := &s.samples[0].Endpoints[0]
				e.Totals.Demand++
				c.see(&e.Totals)
			}
			s.now += aggregator.Tick
			out := s.take(s.node.Tick(s.now, s.samples, 255))
			counts[c.name] = append(counts[c.name], len(out.Sends))
		}
		if fmt.Sprint(counts[c.name]) != fmt.Sprint(counts["ok"]) {
			t.Errorf("%s: %v messages, otherwise %v", c.name, counts[c.name], counts["ok"])
		}
	}
	for tick, n := range counts["ok"] {
		want := 0
		if tick <= 20 || tick == 23 || tick == 27 { // The last report is repeated after a tick, 1 s and 2 s.
			want = 3
		}
		if n != want {
			t.Errorf("tick %d: %d messages, want %d", tick, n, want)
		}
	}
}

// TestUnusedIsNotReported checks that an endpoint which never had traffic is not reported.
func TestUnusedIsNotReported(t *testing.T) {
	s := newMember(t)
	s.samples = append(s.samples, member.Samples{Service: "other", Endpoints: []model.Sample{{Endpoint: "e", AdmitRatio: model.AdmitAll}}})
	s.idle = true
	s.wait(5 * time.Second)
	if n := len(s.tick().Sends); n != 0 {
		t.Errorf("%d messages about nothing", n)
	}
}

// TestIdleElsewhereIsReported checks that a member which calls its preferred endpoint also reports
// the others occasionally, so that aggregators know each member's preference. It does not report a
// preferred endpoint that it does not call.
func TestIdleElsewhereIsReported(t *testing.T) {
	for _, away := range []bool{false, true} {
		s := newMember(t)
		s.samples[0].Endpoints = append(s.samples[0].Endpoints, model.Sample{Endpoint: "idle", AdmitRatio: model.AdmitAll, Place: model.Place{Zone: "z", Spillover: away}})
		told := func(d time.Duration) (n int) {
			for end := s.now + d; s.now < end; {
				for i := range s.samples[0].Endpoints {
					s.samples[0].Endpoints[i].Totals.Demand += uint64(1 - i)
				}
				s.now += aggregator.Tick
				if s.idle {
					s.samples[0].Endpoints[0].Totals.Demand--
				}
				for _, x := range s.node.Tick(s.now, s.samples, 255).Sends {
					m, err := wire.Decode(x.Data)
					if err != nil || x.To != s.stewards[0] {
						continue
					}
					for _, row := range m.Report.Rows {
						if row.Endpoint == "idle" {
							n++
						}
					}
				}
			}
			return n
		}
		s.idle = true
		told(15 * time.Second) // no calls for some time
		s.idle = false
		want, first := 0, 0
		if away {
			want, first = 6, 1
		}
		if got := told(aggregator.Tick); got != first {
			t.Errorf("away %v: reported %d times with the first traffic, want %d", away, got, first)
		}
		if got := told(time.Minute); got != want {
			t.Errorf("away %v: reported %d times in a minute, want %d", away, got, want)
		}
		s.idle = true
		told(3 * time.Second) // the end of the traffic
		if got := told(time.Minute); got != 0 {
			t.Errorf("away %v: reported %d times though nothing is called", away, got)
		}
	}
}

// TestReportCarriesWhatIsApplied checks that a report carries the admit ratio, tag, timeout, health
// and the last baseline received.
func TestReportCarriesWhatIsApplied(t *testing.T) {
	s := newMember(t)
	for _, x := range s.stewards {
		s.hear(x, dim)
	}
	e := &s.samples[0].Endpoints[0]
	e.AdmitRatio, e.Timeout = s.advice.AdmitRatio, 3*time.Second
	e.Totals.Demand++
	s.now += aggregator.Tick
	out := s.node.Tick(s.now, s.samples, 77)
	m, err := wire.Decode(out.Sends[0].Data)
	if err != nil {
		t.Fatal(err)
	}
	want := wire.ReportRow{Service: "svc", Health: 77, Sample: *e}
	if got := m.Report.Rows[0]; got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}
