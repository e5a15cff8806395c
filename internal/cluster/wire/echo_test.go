package wire

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

func policies(n int) (all []PolicyOf) {
	for i := range n {
		all = append(all, PolicyOf{fmt.Sprintf("service-%03d", i), coord.PolicyHashes{All: uint32(i) << 20, Group: 1, Budget: 1<<32 - 1}})
	}
	return all
}

// TestEcho checks that an Echo has the requested size, and arrives unchanged except for the
// policies that do not fit.
func TestEcho(t *testing.T) {
	for _, test := range []struct {
		size, policies, want int
	}{{MaxMessage, 0, 0}, {MaxMessage, 3, 3}, {1196, 256, 40}, {400, 256, 8}, {0, 5, 0}} {
		in := Echo{Response: test.policies > 0, Member: "web-7f9c-k2x4q", Nonce: 1 << 63, Clock: time.UnixMilli(1_800_000_000_123), Connect: ConnectFailed, First: 2, Total: 256, Policies: policies(test.policies)}
		if !in.Response {
			in.Connect, in.To = ConnectWanted, "web-7f9c-x8b2n"
		}
		b, err := AppendEcho([]byte("before"), &in, test.size)
		if err != nil {
			t.Fatal(err)
		}
		b = b[len("before"):]
		if len(b) != test.size && test.size > 0 || len(b) > 200 && test.size == 0 {
			t.Errorf("%d bytes, want %d", len(b), test.size)
		}
		out, ok := DecodeEcho(b)
		if !ok || len(out.Policies) < test.want {
			t.Errorf("size %d: %d policies arrive, want at least %d; ok %v", test.size, len(out.Policies), test.want, ok)
		}
		in.Policies = slices.Clip(in.Policies[:len(out.Policies)])
		if len(in.Policies) == 0 {
			in.Policies = nil
		}
		if !reflect.DeepEqual(out, in) {
			t.Errorf("got %+v\nwant %+v", out, in)
		}
	}
}

// FuzzDecodeEcho checks that whatever is accepted can be sent and arrives unchanged.
func FuzzDecodeEcho(f *testing.F) {
	for _, e := range []Echo{{Member: "m", Clock: time.UnixMilli(0)}, {Member: "m", Clock: time.UnixMilli(0), Connect: ConnectWanted, To: "o"}, {Response: true, Member: "m", Nonce: 1, Clock: time.UnixMilli(5), First: 1, Total: 3, Policies: policies(2)}} {
		b, err := AppendEcho(nil, &e, 300)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e, ok := DecodeEcho(b)
		if !ok {
			return
		}
		again, err := AppendEcho(nil, &e, MaxMessage)
		if err != nil {
			t.Fatal(err)
		}
		back, ok := DecodeEcho(again)
		if !ok || len(back.Policies) > len(e.Policies) {
			t.Fatalf("got %+v, %v\nwant %+v", back, ok, e)
		}
		e.Policies = slices.Clip(e.Policies[:len(back.Policies)]) // The last one may not have fitted.
		if len(e.Policies) == 0 {
			e.Policies = nil
		}
		if !reflect.DeepEqual(back, e) {
			t.Fatalf("got %+v\nwant %+v", back, e)
		}
	})
}

func TestEchoGolden(t *testing.T) {
	clock := time.UnixMilli(1_800_000_000_123)
	for name, e := range map[string]Echo{
		"echo-request": {Member: "m1", Nonce: 7, Clock: clock, Connect: ConnectWanted, To: "m3", First: 2},
		"echo-response": {
			Response: true, Member: "m2", Nonce: 7, Clock: clock, Connect: ProbeFailed, First: 2, Total: 3,
			Policies: []PolicyOf{{"db", coord.PolicyHashes{All: 4, Group: 5, Budget: 6, Breakers: 7}}},
		},
	} {
		b, err := AppendEcho(nil, &e, 80)
		if err != nil {
			t.Fatal(err)
		}
		wantGolden(t, name, b)
		if got, _ := DecodeEcho(b); !reflect.DeepEqual(got, e) {
			t.Errorf("%s is decoded as %+v", name, got)
		}
	}
}
