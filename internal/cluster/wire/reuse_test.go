package wire

import (
	"errors"
	"fmt"
	"reflect"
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
		// An empty list prints the same whether or not it is nil.
		got, err := d.Decode(b)
		if got, want := fmt.Sprint(got.Report, got.Verdicts, err), fmt.Sprint(want.Report, want.Verdicts, wantErr); got != want {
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

// TestEncoderSharesRows checks that reports which share rows come out as each would alone, and that a bad row spoils
// none.
func TestEncoderSharesRows(t *testing.T) {
	all := typicalReport(4)
	all.Rows[1].Timeout = -1
	seq := func() uint64 { return 7 }
	e := Encoder{Size: 150, NextSeq: seq}
	for range 2 {
		e.Reset()
		numbers := make([]int, len(all.Rows))
		for i := range all.Rows {
			var err error
			if numbers[i], err = e.Share(&all.Rows[i]); errors.Is(err, ErrBadValue) != (i == 1) {
				t.Errorf("row %d: %v", i, err)
			}
		}
		var got, want [][]byte
		for _, rows := range [][]int{{0, 2, 3}, {0}, {3}, nil, {2, 0}} {
			alone, shared := Report{Origin: all.Origin}, []int{}
			for _, i := range rows {
				alone.Rows, shared = append(alone.Rows, all.Rows[i]), append(shared, numbers[i])
			}
			parts, err := e.Report(all.Origin, shared, nil)
			if err != nil {
				t.Errorf("rows %v: %v", rows, err)
			}
			got = append(got, parts...)
			parts, _ = splitReport(&alone, seq, 150)
			want = append(want, parts...)
		}
		if len(got) < 4 || !reflect.DeepEqual(got, want) {
			t.Errorf("got\n%x\nwant\n%x", got, want)
		}
	}
}
