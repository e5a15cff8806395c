package clockskew

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestBehind checks that one wrong clock among several does not affect the result, and that half
// the round trip is accounted for.
func TestBehind(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var b Tracker
		hear := func(name string, ahead time.Duration) {
			sent := time.Now().Add(ahead - 50*time.Millisecond).UnixMilli()
			b.NotifyPingComplete(&memberlist.Node{Name: name}, 100*time.Millisecond, binary.BigEndian.AppendUint64(nil, uint64(sent)))
		}
		if d := b.Behind(); d != 0 {
			t.Errorf("behind nobody by %v", d)
		}
		hear("a", 0)
		hear("b", time.Hour)
		hear("c", 0)
		if d := b.Behind(); d != 0 {
			t.Errorf("one clock is wrong, and this one is behind by %v", d)
		}
		for _, name := range []string{"a", "b", "c"} {
			hear(name, 3*time.Minute)
		}
		if d := b.Behind(); d != 3*time.Minute {
			t.Errorf("behind by %v, want 3m", d)
		}
		b.NotifyPingComplete(&memberlist.Node{Name: "old"}, 0, nil)
		b.NotifyPingComplete(&memberlist.Node{Name: "odd"}, 0, []byte("text"))
		if len(b.readings) != 3 {
			t.Errorf("%d clocks are known, want 3", len(b.readings))
		}
		for i := range 2 * maxReadings {
			hear(fmt.Sprint(i), 0)
		}
		if len(b.readings) != maxReadings {
			t.Errorf("%d clocks are kept", len(b.readings))
		}
		time.Sleep(validFor + time.Second)
		if d := b.Behind(); d != 0 || len(b.readings) != 0 {
			t.Errorf("of long ago: %v, %d", d, len(b.readings))
		}
	})
}
