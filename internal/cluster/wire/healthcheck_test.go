package wire

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

func checkReport() *healthcheck.Report {
	return &healthcheck.Report{From: "m1", Service: "db", Rows: []healthcheck.Row{
		{Endpoint: 1, Status: healthcheck.Failing}, {Endpoint: healthcheck.KeyOf("a", "b"), Status: healthcheck.Passing},
	}}
}

// Other releases rely on these bytes, including the hash of the endpoint.
func TestHealthChecksGolden(t *testing.T) {
	b, err := AppendHealthChecks(nil, checkReport())
	if err != nil {
		t.Fatal(err)
	}
	wantGolden(t, "health-checks", b)
	for _, appended := range []string{"", "a field of a later release"} {
		if got, _ := DecodeHealthChecks(append(b, appended...)); !reflect.DeepEqual(got, checkReport()) {
			t.Errorf("got %+v", got)
		}
	}
	for n := range b {
		if _, ok := DecodeHealthChecks(b[:n]); ok {
			t.Errorf("the first %d of %d bytes are accepted", n, len(b))
		}
	}
}

func TestLargestHealthChecksFit(t *testing.T) {
	b, err := AppendHealthChecks(nil, &healthcheck.Report{
		From: strings.Repeat("m", MaxMember), Service: strings.Repeat("s", coord.MaxName),
		Rows: slices.Repeat([]healthcheck.Row{{Endpoint: math.MaxUint64, Status: math.MaxUint8}}, model.MaxEndpoints),
	})
	if err != nil || len(b) > MaxMessage {
		t.Errorf("%d bytes, %v", len(b), err)
	}
}

// Whatever is decoded can be encoded again, and no single report makes an endpoint fail.
func FuzzDecodeHealthChecks(f *testing.F) {
	seed, _ := AppendHealthChecks(nil, checkReport())
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		r, ok := DecodeHealthChecks(b)
		if !ok {
			return
		}
		again, err := AppendHealthChecks(nil, r)
		if got, _ := DecodeHealthChecks(again); err != nil || !reflect.DeepEqual(got, r) {
			t.Fatalf("%+v became %+v: %v", r, got, err)
		}
		var m healthcheck.Machine
		in := healthcheck.Input{Endpoints: []healthcheck.Key{1}, Interval: time.Second, Timeout: time.Second, Ranking: healthcheck.Rank("db", "m0", []string{"m1"})}
		for range 3 {
			if out := m.Step(0, in); len(out.Failing) > 0 {
				t.Fatalf("%+v has decided alone", r)
			}
			m.Deliver(0, r)
		}
	})
}
