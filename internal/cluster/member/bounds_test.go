package member

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// flooded is a member that receives a great many names.
type flooded struct {
	t    *testing.T
	n    *Member
	now  time.Duration
	seq  uint64
	last *Output
}

// flood returns the member "self" with two others, so that all three are aggregators of every
// service.
func flood(t *testing.T) *flooded {
	f := &flooded{t: t, n: New("self", 1), now: time.Hour}
	f.n.SetMembers(NewRoster([]string{"self", "honest", "liar"}))
	return f
}

func (f *flooded) origin(from string) wire.Origin {
	f.seq++
	return wire.Origin{Member: from, Seq: f.seq}
}

func (f *flooded) deliver(data []byte, err error) *Output {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
	return f.n.Deliver(f.now, data)
}

func (f *flooded) report(from, service, endpoint string) *Output {
	f.t.Helper()
	row := wire.ReportRow{Service: service, Health: 255, Sample: model.Sample{Endpoint: endpoint, AdmitRatio: model.AdmitAll, Timeout: time.Second}}
	row.Totals = model.Totals{Demand: f.seq, OK: f.seq}
	return f.deliver(wire.AppendReport(nil, &wire.Report{Origin: f.origin(from), Rows: []wire.ReportRow{row}}))
}

func (f *flooded) verdict(from, service, endpoint string, admitRatio float64, state wire.State) *Output {
	f.t.Helper()
	row := wire.VerdictRow{Service: service, Endpoint: endpoint, Program: wire.ProgramOf(""), AdmitRatio: model.RatioOf(admitRatio), State: state, Reporters: 2}
	if state == wire.Throttled {
		row.Mode = inspect.RetryNone
	}
	return f.deliver(wire.AppendVerdicts(nil, &wire.Verdicts{Origin: f.origin(from), Rows: []wire.VerdictRow{row}}))
}

func (f *flooded) tick(samples ...Samples) *Output {
	f.now += aggregator.Tick
	for _, s := range samples {
		for i := range s.Endpoints {
			s.Endpoints[i].Totals.Demand++
		}
	}
	f.last = f.n.Tick(f.now, samples, 255)
	f.bounded()
	return f.last
}

// bounded checks the documented limits.
func (f *flooded) bounded() {
	f.t.Helper()
	if f.n.services.Len() > MaxKnown || f.n.used > MaxUsed || len(f.n.soleMentions) > 3 {
		f.t.Fatalf("%d services, %d used, %d speakers", f.n.services.Len(), f.n.used, len(f.n.soleMentions))
	}
	for _, s := range f.n.services.All() {
		if s.views.Len() > model.MaxJudged+2*model.MaxEndpoints || s.aggregatedCount() > model.MaxJudged {
			f.t.Fatalf("%d views, %d duties", s.views.Len(), s.aggregatedCount())
		}
		for _, v := range s.views.All() {
			if len(v.verdicts) > quorum.Aggregators {
				f.t.Fatalf("verdicts of %d stewards", len(v.verdicts))
			}
		}
		for _, program := range s.programs {
			for _, c := range program.callers.All() {
				if len(c.endpoints) > program.endpoints.Len() {
					f.t.Fatalf("a caller about %d endpoints of %d", len(c.endpoints), program.endpoints.Len())
				}
			}
		}
	}
}

func use(endpoints ...string) Samples {
	u := Samples{Service: "svc"}
	for _, e := range endpoints {
		u.Endpoints = append(u.Endpoints, model.Sample{Endpoint: e, AdmitRatio: model.AdmitAll, Timeout: time.Second})
	}
	return u
}

const invented = 100_000

// TestInventedNames checks that 1e5 made-up names of each kind fill no more than their share of
// memory.
func TestInventedNames(t *testing.T) {
	for name, say := range map[string]func(f *flooded, i int){
		"services in reports":   func(f *flooded, i int) { f.report("liar", fmt.Sprint("s", i), "e") },
		"services in verdicts":  func(f *flooded, i int) { f.verdict("liar", fmt.Sprint("s", i), "e", .1, wire.Throttled) },
		"endpoints in reports":  func(f *flooded, i int) { f.report("liar", "svc", fmt.Sprint("e", i)) },
		"endpoints in verdicts": func(f *flooded, i int) { f.verdict("liar", "svc", fmt.Sprint("e", i), .1, wire.Throttled) },
		"members":               func(f *flooded, i int) { f.report(fmt.Sprint("m", i), "svc", "e") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := invented
			if !testenv.Slow() || testenv.RaceDetector {
				n /= 10
			}
			f := flood(t)
			for i := range n {
				say(f, i)
				if i%5000 == 0 {
					f.tick()
				}
			}
			f.tick()
			d := f.n.Stats().Dropped
			if d[DropFull]+d[DropUnknownSender] < uint64(n-model.MaxJudged) {
				t.Errorf("dropped %v of %d", d, n)
			}
			if got := f.n.services.Len(); got > MaxUsed {
				t.Errorf("one member has made up %d services", got)
			}
		})
	}
}

// TestFloodDisplacesNoOthers checks that names which other members mention, or which this member
// uses, are tracked and get advice, however many names one member has fabricated.
func TestFloodDisplacesNoOthers(t *testing.T) {
	f := flood(t)
	for i := range 3000 {
		f.report("liar", "svc", fmt.Sprint("reported-", i))
		f.verdict("liar", "svc", fmt.Sprint("decided-", i), .1, wire.Throttled)
		f.report("liar", fmt.Sprint("s", i), "e")
	}
	mine := use("mine-0", "mine-1")
	var names []string
	for i := range model.MaxEndpoints {
		names = append(names, fmt.Sprint("real-", i))
	}
	lie := 3000
	var advised int
	for range 10 {
		for i, e := range names {
			if i < model.MaxEndpoints/2 { // The remaining entries are for the names that this member uses.
				f.report("honest", "svc", e)
			}
			f.verdict("honest", "svc", e, .5, wire.Throttled)
			f.report("liar", "svc", fmt.Sprint("reported-", lie))
			f.verdict("liar", "svc", fmt.Sprint("decided-", lie), .1, wire.Throttled)
			lie++
		}
		for _, from := range []string{"honest", "liar"} { // two members mention it
			f.verdict(from, "svc", "mine-0", .5, wire.Throttled)
		}
		f.report("honest", "real", "e")
		f.tick(mine)
		for _, a := range f.last.Advice {
			if a.Endpoint == "mine-0" && a.AdmitRatio == model.RatioOf(.5) {
				advised++
			}
		}
	}
	s := f.n.services.Get("svc")
	watched := 0
	for i, e := range names {
		if s.aggregates(e) {
			watched++
		}
		if i < model.MaxEndpoints/2 && s.views.Get(e) == nil {
			t.Errorf("nothing is known of %s", e)
		}
	}
	if least := model.MaxEndpoints/2 - 1; watched < least {
		t.Errorf("%d of %d real endpoints are watched over", watched, least)
	}
	if !s.aggregates("mine-0") || !s.aggregates("mine-1") || s.views.Get("mine-1") == nil {
		t.Error("there is no room for this member's own endpoints")
	}
	if advised == 0 {
		t.Error("no advice on this member's own endpoint")
	}
	if r := f.n.services.Get("real"); r == nil || !r.aggregates("e") {
		t.Error("there is no room for another service")
	}
}

// TestAgreedNamesStay checks that a name which two members mention is never evicted.
func TestAgreedNamesStay(t *testing.T) {
	f := flood(t)
	f.n.SetMembers(NewRoster([]string{"self", "honest", "liar", "other"}))
	if !f.n.add("svc").isAggregator {
		t.Fatal("self is no steward of svc: choose other names")
	}
	for i := range model.MaxEndpoints {
		f.report("honest", "svc", fmt.Sprint("e", i))
		f.report("other", "svc", fmt.Sprint("e", i))
	}
	for i := range 1000 {
		f.report("liar", "svc", fmt.Sprint("lie-", i))
	}
	for i := range model.MaxEndpoints {
		if !f.n.services.Get("svc").aggregates(fmt.Sprint("e", i)) {
			t.Errorf("e%d has given way", i)
		}
	}
	// A minute after its last mention, any name may be evicted.
	f.now += time.Minute
	f.report("liar", "svc", "late")
	if !f.n.services.Get("svc").aggregates("late") {
		t.Error("no room a minute after")
	}
	f.tick()
}

// TestManyPods checks that an aggregator tracks more endpoints of a service than any one member
// uses, and that the limit across all services holds.
func TestManyPods(t *testing.T) {
	f := flood(t)
	for i := range 400 {
		f.report([]string{"honest", "liar"}[i%2], "svc", fmt.Sprint("pod-", i))
	}
	f.tick()
	if n := f.n.services.Get("svc").aggregatedCount(); n != 400 {
		t.Errorf("%d of 400 endpoints are judged", n)
	}
	for s := range 40 {
		for i := range 600 {
			f.report("liar", fmt.Sprint("more-", s), fmt.Sprint("pod-", i))
		}
	}
	all, most := 0, 0
	for _, s := range f.n.services.All() {
		all += max(s.aggregatedCount()-model.MaxEndpoints, 0)
		most = max(most, s.aggregatedCount())
	}
	if all > maxExtraEndpoints || most > model.MaxJudged || most < 400 {
		t.Errorf("%d endpoints beyond the first, %d of one service", all, most)
	}
}

// TestForget checks that names which no member mentions any more are forgotten.
func TestForget(t *testing.T) {
	f := flood(t)
	f.report("honest", "others", "e")
	f.verdict("honest", "elsewhere", "e", .1, wire.Throttled)
	f.tick(use("e"))
	if got := f.n.services.Len(); got != 3 {
		t.Fatalf("%d services, want 3", got)
	}
	for range 5 * 60 {
		f.tick(use("e"))
	}
	if got := f.n.services.Len(); got != 1 || f.n.services.Get("svc") == nil {
		t.Errorf("%d services after 75 s, want this member's own one", got)
	}
}

// TestTooManyOwn checks that services above the limit keep no state and displace no others.
func TestTooManyOwn(t *testing.T) {
	f := flood(t)
	var all []Samples
	for i := range MaxUsed + 50 {
		u := use("e")
		u.Service = fmt.Sprint("own-", i)
		all = append(all, u)
	}
	for range 3 {
		f.tick(all...)
	}
	if f.n.services.Len() != MaxUsed || f.n.Stats().Dropped[DropFull] != 150 {
		t.Errorf("%d services, dropped %v", f.n.services.Len(), f.n.Stats().Dropped)
	}
}

// TestForgottenAdviceIsTakenBack checks that advice is withdrawn when its endpoint is evicted.
func TestForgottenAdviceIsTakenBack(t *testing.T) {
	f := flood(t)
	inForce := map[string]bool{}
	note := func(out *Output) {
		for _, a := range out.Advice {
			inForce[a.Endpoint] = a.InForce()
			if !a.InForce() {
				delete(inForce, a.Endpoint)
			}
		}
	}
	for i := range 400 {
		note(f.tick(use("mine")))
		for j := range 10 {
			name := fmt.Sprint("e", 10*i+j)
			note(f.verdict("liar", "svc", name, .1, wire.Throttled))
			note(f.verdict("honest", "svc", name, .1, wire.Throttled))
		}
		if i%40 == 39 {
			f.now += time.Minute // All of them may now be evicted.
		}
	}
	if len(inForce) > 2*model.MaxEndpoints {
		t.Errorf("advice on %d endpoints is in force", len(inForce))
	}
}

// TestReleased checks that a service without samples is released, that its counters may start anew
// when it is used again, and that the number of services known only from others stays within its
// limit.
func TestReleased(t *testing.T) {
	f := flood(t)
	for i := range MaxKnown {
		f.report([]string{"honest", "liar"}[i%2], fmt.Sprint("others-", i), "e")
	}
	for round := range 4 {
		var all []Samples
		for i := range MaxUsed {
			u := use("e")
			u.Service = fmt.Sprint("own-", round%3, "-", i)
			all = append(all, u)
		}
		for range 8 {
			f.tick(all...)
			for _, l := range f.last.Loads {
				if l.Rate > 10 {
					t.Fatalf("round %d: %d first attempts a second to %s", round, l.Rate, l.Service)
				}
			}
		}
		if f.n.used != MaxUsed {
			t.Fatalf("round %d: %d services are used", round, f.n.used)
		}
	}
	f.tick()
	if f.n.used != 0 || len(f.last.Loads)+len(f.last.Advice) > 0 {
		t.Errorf("%d services are used; %+v", f.n.used, f.last)
	}
}

// TestEndpointsReleased checks that an endpoint without samples is released, as a service is, and
// that one which comes back counts from zero.
func TestEndpointsReleased(t *testing.T) {
	f := flood(t)
	for round := range 40 {
		var names []string
		for i := range model.MaxEndpoints {
			names = append(names, fmt.Sprint("pod-", round%8, "-", i))
		}
		u := use(names...)
		for range 8 {
			f.tick(u)
			for _, l := range f.last.Loads {
				if l.Rate > 5*model.MaxEndpoints {
					t.Fatalf("round %d: %d first attempts a second", round, l.Rate)
				}
			}
		}
		if own := f.n.services.Get("svc").own; own != model.MaxEndpoints {
			t.Fatalf("round %d: %d endpoints are used", round, own)
		}
	}
	f.tick(use())
	if own := f.n.services.Get("svc").own; own != 0 {
		t.Errorf("%d endpoints are used", own)
	}
}
