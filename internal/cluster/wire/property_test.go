package wire

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// These generators produce values that need no rounding or limiting. There are only a few
// service names, so that neighbours often share one.

func genName(limit int) *rapid.Generator[string] {
	return rapid.Custom(func(t *rapid.T) string {
		if s := rapid.StringN(1, limit, limit).Draw(t, "name"); s != "" && len(s) <= limit {
			return strings.ToValidUTF8(s, "?")
		}
		return "x"
	})
}

func genService() *rapid.Generator[string] {
	return rapid.OneOf(rapid.SampledFrom([]string{"a", "payments", "search"}), genName(coord.MaxName))
}

func genDuration(limit time.Duration) *rapid.Generator[time.Duration] {
	return rapid.Map(rapid.Int64Range(0, int64(limit/us)), func(n int64) time.Duration { return time.Duration(n) * us })
}

// perhaps is zero half of the time, as optional fields are.
func perhaps[T any](g *rapid.Generator[T]) *rapid.Generator[T] {
	var zero T
	return rapid.OneOf(rapid.Just(zero), g)
}

func genOrigin(t *rapid.T) Origin {
	return Origin{
		Member:      genName(MaxMember).Draw(t, "member"),
		Incarnation: rapid.Uint64().Draw(t, "incarnation"),
		Seq:         rapid.Uint64().Draw(t, "seq"),
	}
}

func genZone() *rapid.Generator[string] {
	return rapid.OneOf(rapid.Just(""), genName(coord.MaxName))
}

func genRate() *rapid.Generator[float64] {
	return rapid.Map(perhaps(rapid.Uint64Range(0, maxRate)), func(v uint64) float64 { return float64(v) / 1000 })
}

func genMix(t *rapid.T) model.Mix {
	part := func() uint8 { return perhaps(rapid.Uint8Range(0, model.MixFull)).Draw(t, "share") }
	return model.Mix{Plus: part(), SheddablePlus: part(), Sheddable: part()}
}

func genAmount() *rapid.Generator[float64] {
	return rapid.Map(perhaps(rapid.Uint64Range(0, maxAmount*1e6)), func(v uint64) float64 { return float64(v) / 1e6 })
}

// genQuotas returns at most two rows, in order.
func genQuotas[R any](row func(t *rapid.T, name string) R) *rapid.Generator[[]R] {
	return rapid.Custom(func(t *rapid.T) (l []R) {
		names := rapid.SliceOfNDistinct(genName(coord.MaxName), 0, 2, rapid.ID[string]).Draw(t, "quotas")
		slices.Sort(names)
		for _, name := range names {
			l = append(l, row(t, name))
		}
		return l
	})
}

func genQuota(t *rapid.T, name string) QuotaRow {
	amount := genAmount()
	count := rapid.Map(perhaps(rapid.Uint64Range(0, 1<<50)), func(v uint64) float64 { return float64(v) })
	row := QuotaRow{Name: name, Report: quota.Report{
		Want: amount.Draw(t, "want"), Next: rapid.IntRange(0, 255).Draw(t, "next"), Urgent: rapid.Bool().Draw(t, "urgent"),
		Held: rapid.Bool().Draw(t, "held"), Safe: rapid.Bool().Draw(t, "safe"), Opens: rapid.Bool().Draw(t, "opens"), Windows: rapid.Bool().Draw(t, "windows"), Limit: amount.Draw(t, "limit"), Burst: amount.Draw(t, "burst"),
		Used: count.Draw(t, "used"), Refused: count.Draw(t, "refused"), Lately: count.Draw(t, "lately"),
		Pause: perhaps(genDuration(MaxSpan)).Draw(t, "pause"), Unit: count.Draw(t, "unit"),
		Yields: rapid.Bool().Draw(t, "yields"), Urgency: perhaps(genDuration(MaxSpan)).Draw(t, "urgency"),
	}}
	if row.HasLeft = rapid.Bool().Draw(t, "has left"); row.HasLeft {
		row.Left = float64(rapid.IntRange(-maxAmount, maxAmount).Draw(t, "left"))
	}
	return row
}

func genLevel(t *rapid.T, name string) LevelRow {
	amount := genAmount()
	return LevelRow{Name: name, Allocation: quota.Allocation{
		Level: amount.Draw(t, "level"), Limit: amount.Draw(t, "limit"), Others: amount.Draw(t, "others"),
		Spare: amount.Draw(t, "spare"), Wanted: amount.Draw(t, "wanted"), Opens: rapid.Bool().Draw(t, "opens"),
	}}
}

func genReport(rows int) *rapid.Generator[*Report] {
	count, sum, span := rapid.Uint64Range(0, MaxCount), genDuration(MaxSum), genDuration(MaxSpan)
	row := rapid.Custom(func(t *rapid.T) ReportRow {
		return ReportRow{
			Service: genService().Draw(t, "service"),
			Health:  rapid.Uint8().Draw(t, "health"),
			Policy:  perhaps(rapid.Uint32()).Draw(t, "policy"),
			Sample: model.Sample{
				Endpoint:   genName(coord.MaxName).Draw(t, "endpoint"),
				Overridden: rapid.Bool().Draw(t, "ordered"),
				AdmitRatio: model.Ratio(rapid.Uint16().Draw(t, "phi")),
				Grounds: perhaps(rapid.Custom(func(t *rapid.T) model.Grounds {
					return model.Grounds{
						Failures: count.Draw(t, "failures"), Outcomes: count.Draw(t, "outcomes"),
						Window: span.Draw(t, "window"), Latency: span.Draw(t, "mean"),
					}
				})).Draw(t, "grounds"),
				Timeout: span.Draw(t, "timeout"),
				Totals: model.Totals{
					Demand: count.Draw(t, "demand"), OK: count.Draw(t, "ok"), OKLatency: sum.Draw(t, "latency"),
					FailSlow: count.Draw(t, "slow"), FailFast: count.Draw(t, "fast"),
					Retries: count.Draw(t, "retries"), RetriesOK: count.Draw(t, "retriesOK"),
					ProbeDemand: perhaps(count).Draw(t, "probe demand"),
				},
				TaggedSent: count.Draw(t, "sent"),
				Pushback:   model.Pushback{Left: perhaps(span).Draw(t, "pushback"), Ago: perhaps(span).Draw(t, "ago")},
				Flow: model.Flow{
					Sent: perhaps(count).Draw(t, "attempts"), SlowOK: perhaps(count).Draw(t, "strained"), Late: perhaps(count).Draw(t, "late"),
					Denied: perhaps(count).Draw(t, "denied"), InFlight: perhaps(count).Draw(t, "in flight"), Backlog: perhaps(count).Draw(t, "backlog"),
				},
				Mix:          genMix(t),
				ShedsByClass: rapid.Bool().Draw(t, "sorts"),
				Place:        model.Place{Zone: genZone().Draw(t, "zone"), Spillover: rapid.Bool().Draw(t, "away"), Capacity: genRate().Draw(t, "capacity")},
			},
		}
	})
	return rapid.Custom(func(t *rapid.T) *Report {
		return &Report{Origin: genOrigin(t), Rows: orNil(rapid.SliceOfN(row, 0, rows).Draw(t, "rows")), Quotas: genQuotas(genQuota).Draw(t, "quotas")}
	})
}

func genVerdicts(rows int) *rapid.Generator[*Verdicts] {
	count, span := rapid.Uint64Range(0, MaxCount), genDuration(MaxSpan)
	row := rapid.Custom(func(t *rapid.T) VerdictRow {
		return VerdictRow{
			Service:    genService().Draw(t, "service"),
			Endpoint:   genName(coord.MaxName).Draw(t, "endpoint"),
			AdmitRatio: model.Ratio(rapid.Uint16().Draw(t, "phi")),
			Mode:       inspect.RetryMode(rapid.Uint8Range(0, uint8(coord.LastMode)).Draw(t, "mode")),
			State:      State(rapid.Uint8Range(0, uint8(LastState)).Draw(t, "state")),
			Baseline:   span.Draw(t, "baseline"), SlowFrom: span.Draw(t, "thr"),
			Latency: span.Draw(t, "latency"), Window: span.Draw(t, "window"),
			Demand: count.Draw(t, "demand"), Reporters: count.Draw(t, "reporters"),
			Failures: count.Draw(t, "failures"), Outcomes: count.Draw(t, "outcomes"),
			Failing: perhaps(count).Draw(t, "failing"), Pushback: perhaps(span).Draw(t, "pushback"),
			Policy: perhaps(rapid.Uint32()).Draw(t, "policy"), Drift: perhaps(count).Draw(t, "drift"),
			Program: perhaps(rapid.Uint32()).Draw(t, "program"), CallerTimeout: perhaps(span).Draw(t, "patience"),
			Mix:    genMix(t),
			Back:   model.Share(perhaps(rapid.Uint8()).Draw(t, "back")),
			Silent: perhaps(count).Draw(t, "silent"), Spillover: genRate().Draw(t, "spillover"),
			OwnCallers: perhaps(rapid.Uint8()).Draw(t, "own callers"), ReleaseRate: genRate().Draw(t, "release rate"),
		}
	})
	return rapid.Custom(func(t *rapid.T) *Verdicts {
		return &Verdicts{
			Origin: genOrigin(t),
			Age:    time.Duration(rapid.Uint32().Draw(t, "age")) * ms,
			Rows:   orNil(rapid.SliceOfN(row, 0, rows).Draw(t, "rows")),
			Levels: genQuotas(genLevel).Draw(t, "levels"),
		}
	})
}

// orNil turns an empty slice into nil, as Decode does.
func orNil[R any](rows []R) []R {
	if len(rows) == 0 {
		return nil
	}
	return rows
}

// genTable is a message with rows.
func genTable(rows int) *rapid.Generator[Message] {
	return rapid.OneOf(
		rapid.Map(genReport(rows), func(r *Report) Message { return Message{Kind: KindReport, Report: r} }),
		rapid.Map(genVerdicts(rows), func(v *Verdicts) Message { return Message{Kind: KindVerdicts, Verdicts: v} }),
	)
}

// TestRoundTrip checks guarantees 1 and 2 of the package, and that dst keeps what it held.
func TestRoundTrip(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		m := genTable(3).Draw(t, "message") // three of the largest rows fit
		b, err := encode(m)
		if err != nil {
			t.Fatal(err)
		}
		back, skipped, err := decode(b)
		if err != nil || skipped {
			t.Fatalf("decode: skipped %v, error %v", skipped, err)
		}
		if !reflect.DeepEqual(back, m) {
			t.Fatalf("decoded %+v\nwant %+v", back, m)
		}
		again, err := encode(back)
		if err != nil || string(again) != string(b) {
			t.Fatalf("encoded again: %x, error %v\nwant %x", again, err, b)
		}
	})
}

// TestAppend checks that Append writes the same bytes whether or not dst has spare capacity.
func TestAppend(t *testing.T) {
	for name, m := range goldenMessages() {
		want := "before" + string(mustEncode(t, m))
		dst, err := appendMessage(append(make([]byte, 0, 4096), "before"...), m)
		if err != nil || string(dst) != want {
			t.Errorf("%s: got %x, error %v\nwant %x", name, dst, err, want)
		}
	}
}

// TestSplit checks that every part is a complete message within the limits with its own sequence
// number, that together they hold all rows in order, and that no part could have held the first row
// of the next.
func TestSplit(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		m := genTable(90).Draw(t, "message")
		seq := rapid.Uint64().Draw(t, "before the first seq")
		next := func() uint64 { seq++; return seq }
		want := seq
		var parts [][]byte
		var err error
		if m.Kind == KindReport {
			parts, err = splitReport(m.Report, next, MaxMessage)
		} else {
			parts, err = splitVerdicts(m.Verdicts, next, MaxMessage)
		}
		if err != nil {
			t.Fatal(err)
		}
		var reportRows []ReportRow
		var verdictRows []VerdictRow
		var quotas []QuotaRow
		var levels []LevelRow
		var last Message
		for i, part := range parts {
			if len(part) > MaxMessage {
				t.Fatalf("part %d has %d bytes", i, len(part))
			}
			got, err := Decode(part)
			if err != nil || got.Kind != m.Kind {
				t.Fatalf("part %d: kind %d, error %v", i, got.Kind, err)
			}
			want++
			if m.Kind == KindReport {
				checkOrigin(t, got.Report.Origin, m.Report.Origin, want)
				reportRows = append(reportRows, got.Report.Rows...)
				quotas = append(quotas, got.Report.Quotas...)
				if i > 0 && len(got.Report.Rows) > 0 {
					last.Report.Rows = append(last.Report.Rows, got.Report.Rows[0])
				} else if i > 0 {
					last.Report.Quotas = append(last.Report.Quotas, got.Report.Quotas[0])
				}
			} else {
				checkOrigin(t, got.Verdicts.Origin, m.Verdicts.Origin, want)
				if got.Verdicts.Age != m.Verdicts.Age {
					t.Fatalf("part %d: age %v, want %v", i, got.Verdicts.Age, m.Verdicts.Age)
				}
				verdictRows = append(verdictRows, got.Verdicts.Rows...)
				levels = append(levels, got.Verdicts.Levels...)
				if i > 0 && len(got.Verdicts.Rows) > 0 {
					last.Verdicts.Rows = append(last.Verdicts.Rows, got.Verdicts.Rows[0])
				} else if i > 0 {
					last.Verdicts.Levels = append(last.Verdicts.Levels, got.Verdicts.Levels[0])
				}
			}
			if i > 0 {
				if b, err := encode(last); err == nil {
					t.Fatalf("part %d had room for one row more: %d bytes", i-1, len(b))
				}
			}
			last = got
		}
		if seq != want {
			t.Fatalf("nextSeq was called %d times too often", seq-want)
		}
		if m.Kind == KindReport && !(reflect.DeepEqual(reportRows, m.Report.Rows) && reflect.DeepEqual(quotas, m.Report.Quotas)) ||
			m.Kind == KindVerdicts && !(reflect.DeepEqual(verdictRows, m.Verdicts.Rows) && reflect.DeepEqual(levels, m.Verdicts.Levels)) {
			t.Fatal("the parts together have other rows than the whole")
		}
	})
}

func checkOrigin(t *rapid.T, got, want Origin, seq uint64) {
	want.Seq = seq
	if got != want {
		t.Fatalf("origin %+v, want %+v", got, want)
	}
}

// TestLargestRowFits checks that any single row fits into a message. Split relies on that.
func TestLargestRowFits(t *testing.T) {
	r := &Report{Origin: largestOrigin, Rows: []ReportRow{longestReportRow()}}
	v := &Verdicts{Origin: largestOrigin, Age: MaxAge, Rows: []VerdictRow{longestVerdictRow()}}
	t.Logf("the largest verdict: %d bytes", len(mustEncode(t, Message{Kind: KindVerdicts, Verdicts: v})))
	b := mustEncode(t, Message{Kind: KindReport, Report: r})
	t.Logf("the largest report: %d bytes", len(b))
}
