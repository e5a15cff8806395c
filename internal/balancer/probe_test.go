package balancer

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

func TestProbeTimeout(t *testing.T) {
	table := NewTable("", tier(3, 1))
	k := known{
		avoid:   map[int]model.Ratio{0: model.AdmitAll - 1},
		latency: []time.Duration{time.Second, 10 * time.Millisecond, 20 * time.Millisecond, time.Minute},
	}
	k.rand = func() float64 { return .99999999 } // Keep the round-robin choice.
	var c Picker
	if s := c.Begin(&table, &k); s != (Step{Do: Send, At: 0, For: EjectionProbe}) {
		t.Errorf("the first step is %+v, want a trial at endpoint 0", s)
	}
	for _, tc := range []struct {
		age, limit, want time.Duration
	}{
		{time.Second, 0, 200 * time.Millisecond},
		{time.Second, time.Second, 200 * time.Millisecond},
		{time.Second, 100 * time.Millisecond, 100 * time.Millisecond},
		{time.Minute, time.Second, 600 * time.Millisecond},
		{time.Hour, time.Second, time.Second},
	} {
		k.avoidedFor = tc.age
		if got := table.ProbeTimeout(&k, 0, tc.limit); got != tc.want {
			t.Errorf("avoided for %v, limit %v: the trial may take %v, want %v", tc.age, tc.limit, got, tc.want)
		}
	}
	k.latency = make([]time.Duration, 4)
	if got := table.ProbeTimeout(&k, 0, time.Second); got != time.Second {
		t.Errorf("with unknown latencies it may take %v, want the limit", got)
	}
	k.avoid[0] = model.AdmitAll / 2 // It gets half of its calls back, and these are not probes.
	if s := c.Begin(&table, &k); s.For != Normal {
		t.Errorf("half avoided: the first step is %+v", s)
	}
}
