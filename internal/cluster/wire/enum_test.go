package wire

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// writeEnum writes a value as in a row that has no other fields.
func writeEnum(e enum, v uint64) ([]byte, *Error) {
	var c codec
	e.field(&c, &v)
	return c.b, c.err
}

func readEnum(e enum, b []byte) (v uint64, unknown bool, err *Error) {
	c := codec{b: b, reads: true}
	e.field(&c, &v)
	return v, c.unknown, c.err
}

// TestValuesOfLaterReleases checks that a build which knows a value reads it exactly, and that
// any other build reads the last value that it knows.
func TestValuesOfLaterReleases(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		build := rapid.Uint64Range(2, 300)
		from, to := enum{"mode", build.Draw(t, "last of the writer")}, enum{"mode", build.Draw(t, "last of the reader")}
		v := rapid.Uint64Range(0, from.last).Draw(t, "value")
		b, err := writeEnum(from, v)
		if err != nil {
			t.Fatalf("%d is %x, %v", v, b, err)
		}
		want, known := v, v <= to.last
		if !known {
			want = to.last
		}
		if got, unknown, err := readEnum(to, b); got != want || unknown == known || err != nil {
			t.Fatalf("%d reads as %d, unknown %t, %v", v, got, unknown, err)
		}
	})
}

// TestEnumHasOneForm checks that a value read without unknown parts is written the same way
// again.
func TestEnumHasOneForm(t *testing.T) {
	e := enum{"mode", 4}
	for n := range byte(8) {
		b := []byte{n}
		v, unknown, err := readEnum(e, b)
		if err != nil || v > e.last {
			t.Errorf("%x: %d, %v", b, v, err)
		}
		if again, err := writeEnum(e, v); !unknown && (err != nil || !bytes.Equal(again, b)) {
			t.Errorf("%x is written again as %x, %v", b, again, err)
		}
	}
	if _, err := writeEnum(e, 5); err == nil {
		t.Error("wrote a value that there is not")
	}
}

// TestUnknownValuesCostNoRow checks that a row with an unknown mode, state or flag is still
// read, with the most restrictive value, and counts as having unknown parts.
func TestUnknownValuesCostNoRow(t *testing.T) {
	for name, c := range map[string]struct {
		row  []byte
		want VerdictRow
	}{
		"mode":        {verdictRow("e", 0, 3), VerdictRow{Mode: inspect.RetryNone}},
		"state":       {verdictRow("e", 0, 0, 99), VerdictRow{State: Throttled}},
		"exact mode":  {append(verdictRow("e", 0, 2), 0, 0, 0, 0, 0, 0, 0, 0, 99), VerdictRow{Mode: inspect.RetryNone}},
		"exact state": {append(verdictRow("e", 0, 1, 2), 0, 0, 0, 0, 0, 0, 0, 0, 0, 99), VerdictRow{Mode: inspect.RetryRatio, State: Throttled}},
	} {
		m, skipped, err := decode(verdicts(origin, service("s", c.row, verdictRow("f"))))
		if err != nil || !skipped || len(m.Verdicts.Rows) != 2 {
			t.Errorf("%s: skipped %t, %v", name, skipped, err)
			continue
		}
		if row := m.Verdicts.Rows[0]; row.Mode != c.want.Mode || row.State != c.want.State {
			t.Errorf("%s: %+v", name, row)
		}
	}
	var w codec
	(&ReportRow{Health: 255, Sample: model.Sample{Endpoint: "e", AdmitRatio: model.AdmitAll, Overridden: true, Place: model.Place{Spillover: true}}}).fields(&w)
	if n := bytes.Count(w.b, []byte{1}); n != 3 { // including the length of the name
		t.Fatalf("%x has %d ones", w.b, n)
	}
	row := append(w.b[:2:2], bytes.ReplaceAll(w.b[2:], []byte{1}, []byte{7})...)
	m, skipped, err := decode(report(origin, service("s", row)))
	if err != nil || !skipped || !m.Report.Rows[0].Overridden || !m.Report.Rows[0].Place.Spillover {
		t.Errorf("flags: skipped %t, %v", skipped, err)
	}
}
