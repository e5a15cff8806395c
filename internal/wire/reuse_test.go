package wire

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// sameAfterOthers checks that a Decoder which has read other messages before reads b as Decode does.
func sameAfterOthers(t *testing.T, b []byte, want Message, wantErr error) {
	t.Helper()
	var d Decoder
	for _, before := range goldenMessages() {
		if _, err := d.Decode(mustEncode(t, before)); err != nil {
			t.Fatal(err)
		}
		// In print a list without rows is the same whether or not it has memory.
		got, err := d.Decode(b)
		if got, want := fmt.Sprint(got.Report, got.Verdicts, got.Loan, err), fmt.Sprint(want.Report, want.Verdicts, want.Loan, wantErr); got != want {
			t.Fatalf("after another message\n%s\nwant\n%s", got, want)
		}
	}
}

func TestDecoderForgets(t *testing.T) {
	for _, m := range goldenMessages() {
		b := mustEncode(t, m)
		want, err := Decode(b)
		sameAfterOthers(t, b, want, err)
	}
}

// TestEncoderSharesRows checks that reports which share rows come out as each would alone, and that a bad row spoils only
// those that have it.
func TestEncoderSharesRows(t *testing.T) {
	all := typicalReport(4)
	all.Rows[1].L0 = -1
	seq := func() uint64 { return 7 }
	var e Encoder
	for range 2 {
		e.Reset()
		for i := range all.Rows {
			e.Add(&all.Rows[i])
		}
		var got, want [][]byte
		for _, rows := range [][]int{{0, 2, 3}, {0, 1}, {3}, nil, {2, 0}} {
			alone := Report{Origin: all.Origin}
			for _, i := range rows {
				alone.Rows = append(alone.Rows, all.Rows[i])
			}
			parts, err := e.SplitReport(all.Origin, rows, nil, seq, 150)
			if errors.Is(err, ErrBadValue) != slices.Contains(rows, 1) {
				t.Errorf("rows %v: %v", rows, err)
			}
			got = append(got, parts...)
			parts, _ = SplitReport(&alone, seq, 150)
			want = append(want, parts...)
		}
		if len(got) < 4 || !reflect.DeepEqual(got, want) {
			t.Errorf("got\n%x\nwant\n%x", got, want)
		}
	}
}
