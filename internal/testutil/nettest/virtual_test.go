package nettest_test

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestVirtual checks that most packets arrive, with some latency, that a split blocks them, and
// that the address of a closed transport is free again.
func TestVirtual(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		n := nettest.NewVirtual(1)
		open := func(port int) memberlist.Transport {
			tr, _, err := n.Open("10.0.0.1", port, nil)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = tr.Shutdown() })
			return tr
		}
		a, b := open(1), open(2)
		for _, port := range []int{0, 2} {
			if _, _, err := n.Open("10.0.0.1", port, nil); err == nil {
				t.Errorf("opened port %d", port)
			}
		}
		send := func() (got int) {
			for i := range 500 {
				if _, err := a.WriteTo([]byte(fmt.Sprint(i)), "10.0.0.1:2"); err != nil {
					t.Fatal(err)
				}
			}
			began := time.Now()
			for {
				select {
				case <-b.PacketCh():
					got++
				case <-time.After(time.Second):
					return got
				}
				if late := time.Since(began); late <= 0 || late > 3*time.Millisecond {
					t.Fatalf("a packet came after %v", late)
				}
			}
		}
		if got := send(); got < 480 || got == 500 {
			t.Errorf("%d of 500 packets came, 1 %% are to be lost", got)
		}
		n.Narrow("10.0.0.1:1", 2)
		if got := send(); got < 90 || got > 100 {
			t.Errorf("%d packets came, want most of the 100 that have at most 2 bytes", got)
		}
		n.Narrow("10.0.0.1:1", 1000)
		n.Translate("10.0.0.1:1", "10.0.0.9:5")
		if _, err := a.WriteTo([]byte("x"), "10.0.0.1:2"); err != nil {
			t.Fatal(err)
		}
		if p := <-b.PacketCh(); p.From.String() != "10.0.0.9:5" {
			t.Errorf("a packet seems to come from %v", p.From)
		}
		n.Split("10.0.0.1:2")
		if got := send(); got > 0 {
			t.Errorf("%d packets came across the split", got)
		}
		if _, err := a.DialTimeout("10.0.0.1:2", time.Second); err == nil {
			t.Error("dialled across the split")
		}
		n.Split()
		c, err := a.DialTimeout("10.0.0.1:2", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		in := <-b.StreamCh()
		go func() { _, _ = c.Write([]byte("x")); _ = c.Close() }()
		if text, err := io.ReadAll(in); string(text) != "x" || err != nil {
			t.Errorf("%q, %v", text, err)
		}
		n.Sleep("10.0.0.1:2")
		if got := send(); got > 0 {
			t.Errorf("%d packets came to a sleeper", got)
		}
		time.AfterFunc(time.Hour, func() { n.Wake("10.0.0.1:2") })
		slept := time.Now()
		if _, err := b.DialTimeout("10.0.0.1:1", time.Second); err != nil || time.Since(slept) < time.Hour {
			t.Errorf("a sleeper has dialled after %v: %v", time.Since(slept), err)
		}
		if err := b.Shutdown(); err != nil {
			t.Fatal(err)
		}
		if _, err := a.DialTimeout("10.0.0.1:2", time.Second); err == nil {
			t.Error("dialled who is gone")
		}
		if _, _, err := n.Open("10.0.0.1", 2, nil); err != nil {
			t.Error(err)
		}
	})
}
