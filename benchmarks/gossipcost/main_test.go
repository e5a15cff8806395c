package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestFlags(t *testing.T) {
	err := run(t.Context(), strings.Fields("-n 3,x -tables all -window 0s -settle 1h -runs 0 -joins 0 -splits 0 -rate 0 more"), io.Discard, io.Discard)
	if err == nil {
		t.Fatal("accepted")
	}
	for _, part := range []string{`"3"`, `"x"`, `"all"`, "-window", "-settle", "-runs", "-joins", "-splits", "-rate", `"more"`} {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%s is not named in: %v", part, err)
		}
	}
	if err := run(t.Context(), []string{"-h"}, io.Discard, io.Discard); !errors.Is(err, flag.ErrHelp) {
		t.Errorf("-h: %v", err)
	}
}

// TestTables checks that the output has one Markdown table for each requested measurement.
func TestTables(t *testing.T) {
	used, more := .25, .75
	r := report{
		Costs: []cost{
			{Members: 30, Load: idle, Bytes: 100, Packets: 2, CPU: &used},
			{Members: 30, Load: alone, Bytes: 100, Packets: 2, CPU: &used},
			{Members: 30, Load: five, Bytes: 5100, Packets: 50, CPU: &more},
			{Virtual: true, Members: 300, Load: idle, Bytes: 200, Packets: 2},
			{Virtual: true, Members: 300, Load: oneStalled, Bytes: 7200, Packets: 70},
		},
		Splits: []healTimes{{Members: 30, Short: []float64{3, 1, 2}, Long: []float64{9}, Lasted: []float64{90}}},
	}
	if err := r.validate(); err != nil {
		t.Error(err)
	}
	r.Starved = []int{30}
	if err := r.validate(); !errors.Is(err, errStarved) || !strings.Contains(err.Error(), "30") {
		t.Error(err)
	}
	var out strings.Builder
	if err := r.print(&out, false); err != nil {
		t.Fatal(err)
	}
	want := `
| members | load | kB/s | over memberlist's own | packets/s | CPU | over the calls' own |
|---|---|---|---|---|---|---|
| 30 | nothing called | 0.10 |  | 2.0 | 0.25 % |  |
| 30 | 5 services, outside | 0.10 |  | 2.0 | 0.25 % |  |
| 30 | 5 services | 5.10 | 5.00 | 50.0 | 0.75 % | 0.50 % |
| 300, virtual time | nothing called | 0.20 |  | 2.0 |  |  |
| 300, virtual time | 5 services, one stalled | 7.20 | 7.00 | 70.0 |  |  |

| members | after 20 s apart | after so long that all were forgotten | which was |
|---|---|---|---|
| 30 | 1 to 3 s | 9 to 9 s | 90 to 90 s |
`
	if got := "\n" + out.String(); got != want {
		t.Errorf("got%s\nwant%s", got, want)
	}
}

// TestReal measures a small fleet over sockets.
func TestReal(t *testing.T) {
	var out strings.Builder
	if err := run(t.Context(), strings.Fields("-n 4 -tables load,join -window 1s -settle 2s -joins 1 -json"), &out, io.Discard); err != nil && !errors.Is(err, errStarved) {
		t.Fatal(err)
	}
	var r report
	if err := json.Unmarshal([]byte(out.String()), &r); err != nil {
		t.Fatal(err)
	}
	loadTable := map[string]cost{}
	for _, c := range r.Costs {
		loadTable[c.Load] = c
		if c.Virtual || c.Members != 4 || c.Packets <= 0 || c.CPU == nil || *c.CPU <= 0 {
			t.Errorf("%+v", c)
		}
	}
	if quiet, busy := loadTable[idle], loadTable[five]; len(loadTable) != 5 || busy.Bytes < 2*quiet.Bytes || loadTable[alone].Bytes > busy.Bytes/2 {
		t.Errorf("%+v", loadTable)
	}
	if j := r.Joins[0]; len(j.Join) != 1 || len(j.Missed) != 1 || j.Missed[0] < 1 || j.Known[0] < j.Join[0] {
		t.Errorf("%+v", j)
	}
	cut, cancel := context.WithCancel(t.Context())
	cancel()
	if err := run(cut, []string{"-n", "4"}, io.Discard, io.Discard); err == nil {
		t.Error("went on though interrupted")
	}
}

// TestVirtual measures in virtual time, which allows larger fleets than one machine can run.
// VIRTUAL holds the flags of the command:
//
//	VIRTUAL="-n 300 -tables load" go test -timeout 0 -run Virtual -v ./gossipcost
//
// The members and their messages are real, including memberlist. The network consists of channels
// that lose 1 % of the packets.
func TestVirtual(t *testing.T) {
	nettest.SkipUnderRace(t)
	args, ok := os.LookupEnv("VIRTUAL")
	if !ok {
		args = "-n 16 -runs 2 -joins 1 -splits 1"
	}
	var s settings
	if err := s.parse(strings.Fields(args), 1000, t.Output()); err != nil {
		t.Fatal(err)
	}
	var r report
	for _, n := range s.sizes {
		virtualtime.Test(t, func(t *testing.T) {
			began := time.Now()
			network := nettest.NewVirtual(1)
			l := lab{
				settings: s, open: network.Open, split: network.Split,
				addr: func(i int) string { return fmt.Sprintf("10.0.%d.%d:7960", i/250, i%250+1) },
				note: func(format string, args ...any) {
					t.Logf("%d members, %v: %s", n, time.Since(began).Round(time.Second), fmt.Sprintf(format, args...))
				},
			}
			err := l.measure(t.Context(), n, &r)
			time.Sleep(time.Minute) // memberlist's goroutines exit after their timeouts.
			if err != nil {
				t.Fatal(err)
			}
		})
	}
	if ok {
		if err := r.print(os.Stdout, s.json); err != nil { // t.Log would indent the tables.
			t.Fatal(err)
		}
	}
	if err := r.validate(); err != nil {
		t.Error(err)
	}
	base := 0.
	for _, c := range r.Costs {
		if c.Load == idle {
			base = c.Bytes
		}
		if limit := map[string]float64{five: 16e3, oneStalled: 26e3}[c.Load]; limit > 0 && (c.Bytes-base > limit || c.Bytes <= base) {
			t.Errorf("%d members, %s: %.0f B/s over memberlist's %.0f; at most %.0f are due", c.Members, c.Load, c.Bytes-base, base, limit)
		}
	}
	for _, p := range r.Splits {
		if p.Lasted[0] < forgotten.Seconds() || slices.Max(append(p.Short, p.Long...)) > 180 { // memberlist alone would never heal the long partition.
			t.Errorf("%+v", p)
		}
	}
}
