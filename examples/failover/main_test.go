package main

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// shortened returns the default settings with shorter phases.
func shortened() settings {
	s := defaults()
	s.warm, s.down, s.cold, s.after = 7*time.Second, 14*time.Second, 6*time.Second, 3*time.Second
	return s
}

// TestZoneDies runs the incident in real time: over HTTP, over gRPC, and without a
// cluster. It checks counts and ratios, with tolerance for chance.
func TestZoneDies(t *testing.T) {
	testenv.SlowOnly(t, "takes half a minute")
	for _, how := range []string{"http", "grpc", "alone"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			testenv.Timed(t, func(t testing.TB) { zoneDies(t, how) })
		})
	}
}

func zoneDies(t testing.TB, how string) {
	s := shortened()
	switch how {
	case "grpc":
		s.grpc, s.how = true, "vanish"
	case "alone": // a short incident is enough
		s.alone, s.warm, s.down, s.cold, s.after = true, 2*time.Second, 8*time.Second, time.Second, 0
	}
	r, err := incident(t.Context(), s, nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", text)
	if s.alone {
		r.wantNoStampede(t)
	} else {
		r.wantBoundedSpillover(t, s)
	}
}

// wantBoundedSpillover checks that spillover stays within the spare capacity of zone b, and that
// almost no calls of b's own users fail.
func (r *report) wantBoundedSpillover(t testing.TB, s settings) {
	t.Helper()
	dead, whole := r.Phases[1], r.Phases[3]
	if dead.A.Diverted == 0 {
		t.Error("nothing went to b")
	}
	if r.Refusals.Typed != r.Refusals.Count {
		t.Errorf("%d of %d refusals say why", r.Refusals.Typed, r.Refusals.Count)
	}
	switch g := r.Reasons; {
	case g.Diverted == 0 || s.how == "vanish" && g.Refused == 0:
		t.Errorf("nothing was diverted or refused: %+v", g)
	case g.UnexplainedDiverted+g.UnexplainedRefused != 0 || g.UnexplainedSpans != 0 || 100*g.UnexplainedDivertedSpans > int64(g.Diverted): // For a few calls, the reason expires during the diversion.
		t.Errorf("some do not say why: %+v", g)
	case g.DivertedSpans > int64(g.Diverted) || 10*g.DivertedSpans < 9*int64(g.Diverted) || g.RefusedSpans < int64(g.Refused): // Some diverted calls return to a.
		t.Errorf("spans are lacking: %+v", g)
	}
	if s.how == "vanish" && dead.A.Refused < dead.A.Calls/3 {
		t.Errorf("%d of %d calls were refused unsent", dead.A.Refused, dead.A.Calls)
	}
	for _, p := range r.Phases[1:] {
		if p.B.Goodput < .97 {
			t.Errorf("%s: of b's users' calls %.3f succeeded", p.Name, p.B.Goodput)
		}
	}
	if got := r.Shift.Reached; got < .4*s.spareCapacity() || got > 1.1*s.spareCapacity() {
		t.Errorf("%.1f a second went to b, whose spare capacity is %.0f", got, s.spareCapacity())
	}
	if done := r.Shift.DoneS; done == nil || *done > 12 {
		t.Errorf("the shift was not done after 12 s: %+v", r.Shift)
	}
	if r.Refusals.Count > 0 && r.Refusals.MedianMS > 1 {
		t.Errorf("refusals took %v ms", r.Refusals.MedianMS)
	}
	if whole.A.Goodput < .7 {
		t.Errorf("a is whole, and %.3f of its users' calls succeed", whole.A.Goodput)
	}
}

// wantNoStampede checks that few calls of b's own users fail, even without a cluster.
func (r *report) wantNoStampede(t testing.TB) {
	t.Helper()
	if dead := r.Phases[1]; dead.B.Goodput < .95 || dead.A.Diverted == 0 {
		t.Errorf("of b's users' calls %.3f succeeded, and b had at most %.2f of its capacity", dead.B.Goodput, dead.LoadB1)
	}
}

func TestSettings(t *testing.T) {
	err := settings{how: "slowly", capacity: [2]float64{0, 9000}, demand: [2]float64{-1, 0}}.check()
	if err == nil {
		t.Fatal("accepted")
	}
	for _, flag := range []string{"-members", "-how", "-capacity-a", "-capacity-b", "-demand-a", "-demand-b", "-down", "-cold"} {
		if !strings.Contains(err.Error(), flag) {
			t.Errorf("%s is not named in: %v", flag, err)
		}
	}
	for _, s := range []settings{defaults(), shortened()} {
		if err := s.check(); err != nil {
			t.Error(err)
		}
	}
}

// TestMeasureShift measures a shift of ten calls per second that begins 5 s into the outage.
func TestMeasureShift(t *testing.T) {
	var calls []call
	for at := 15 * time.Second; at < 30*time.Second; at += 100 * time.Millisecond {
		calls = append(calls, call{zone: 0, at: 1, ok: true, due: at, ended: at})
	}
	got := measureShift(calls, phase{from: 10 * time.Second, to: 30 * time.Second})
	if got.Reached != 10 || got.DoneS == nil || *got.DoneS < 4 || *got.DoneS > 5.5 {
		t.Errorf("%+v, done after %v", got, got.DoneS)
	}
	if none := measureShift(nil, phase{from: 10 * time.Second, to: 30 * time.Second}); none.DoneS != nil {
		t.Errorf("of nothing: %+v", none)
	}
}

func TestNilViewAndEmptyReport(t *testing.T) {
	var none *view
	none.note("nothing is shown, and nothing breaks")
	(&report{Phases: make([]phaseReport, 4)}).table(io.Discard)
}
