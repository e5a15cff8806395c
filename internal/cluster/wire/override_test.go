package wire

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

func sampleOverride() *inspect.Override {
	return &inspect.Override{
		ID: "000102030405060708090a0b0c0d0e0f", Version: 2, Kind: inspect.Drain, Service: "payments", Endpoint: "eu",
		Author: "ada", Reason: "deploy", Issued: time.Unix(1_790_000_000, 0).UTC(), Expires: time.Unix(1_790_003_600, 0).UTC(), Revoked: true,
	}
}

// goldenBody is the signed part of sampleOverride. If this encoding changed, all existing
// signatures would be invalid.
const goldenBody = "000102030405060708090a0b0c0d0e0f" + "02" + "04" + "087061796d656e7473" + "026575" + "03616461" + "066465706c6f79" + "80f7c4d506" + "9093c5d506" + "01"

func TestOverrideGolden(t *testing.T) {
	b, err := AppendOverrideBody(nil, sampleOverride())
	if err != nil || hex.EncodeToString(b) != goldenBody {
		t.Errorf("%x, %v, want\n%s", b, err, goldenBody)
	}
	if o, err := DecodeOverrideBody(b); err != nil || !reflect.DeepEqual(o, sampleOverride()) {
		t.Errorf("%+v, %v", o, err)
	}
	wantGolden(t, "override-body", b)
	m := AppendOverride(nil, []byte("signed"))
	wantGolden(t, "override", m)
	if signed, ok := Override(m); !ok || string(signed) != "signed" {
		t.Errorf("%q, %v", signed, ok)
	}
	if _, ok := Override([]byte{byte(KindOverride), Version + 1}); ok {
		t.Error("read one from the future")
	}
}

func TestBadOverrides(t *testing.T) {
	for what, change := range map[string]func(o *inspect.Override){
		"no ID":          func(o *inspect.Override) { o.ID = "" },
		"upper case ID":  func(o *inspect.Override) { o.ID = "0A0102030405060708090a0b0c0d0e0f" },
		"kind":           func(o *inspect.Override) { o.Kind = 0 },
		"no endpoint":    func(o *inspect.Override) { o.Endpoint = "" },
		"no service":     func(o *inspect.Override) { o.Service = "" },
		"author":         func(o *inspect.Override) { o.Author = string(make([]byte, MaxAuthor+1)) },
		"no reason":      func(o *inspect.Override) { o.Reason = "" },
		"before all was": func(o *inspect.Override) { o.Issued = time.Unix(-5, 0) },
	} {
		o := sampleOverride()
		change(o)
		if b, err := AppendOverrideBody([]byte{1}, o); err == nil || len(b) != 1 {
			t.Errorf("%s: %x", what, b)
		}
	}
}

// TestLaterOverrides checks that an override of a later release, with an unknown kind or unknown
// fields, is read as far as it is known.
func TestLaterOverrides(t *testing.T) {
	want := sampleOverride()
	want.Kind, want.Endpoint = 200, ""
	b, err := AppendOverrideBody(nil, want)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		order   []byte
		unknown bool
	}{
		{b, false},
		{append(bytes.Clone(b), 5, 0xff), true},
		{append(bytes.Clone(b[:len(b)-1]), 7), true}, // revoked
	} {
		o, unknown, err := decodeOverrideBody(tc.order)
		if err != nil || unknown != tc.unknown || !reflect.DeepEqual(o, want) {
			t.Errorf("%x: %+v, unknown %t, %v", tc.order, o, unknown, err)
		}
	}
}

// FuzzDecodeOverrideBody checks that whatever is accepted without unknown parts has only one form.
func FuzzDecodeOverrideBody(f *testing.F) {
	b, err := hex.DecodeString(goldenBody)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		o, unknown, err := decodeOverrideBody(b)
		if err != nil || unknown {
			return
		}
		if again, err := AppendOverrideBody(nil, o); err != nil || string(again) != string(b) {
			t.Fatalf("%x, %v of\n%x", again, err, b)
		}
	})
}
