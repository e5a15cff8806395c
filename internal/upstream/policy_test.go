package upstream

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// The hash does not depend on the order in which parts are set, on their earlier values, or on
// how many parts have the same values. It does depend on the values.
func TestPolicyHashUsesLatestValues(t *testing.T) {
	values := rapid.Map(rapid.StringMatching(`[a-c]{1,3}`), coord.ValuesOf)
	property.Check(t, func(t *rapid.T) {
		last := rapid.MapOfN(rapid.StringMatching(`[a-z]{1,4}`), values, 1, 8).Draw(t, "parts")
		parts := make([]string, 0, len(last))
		for part := range last {
			parts = append(parts, part)
		}
		s, again := NewService("svc"), NewService("svc")
		set := func(s *Service, endpoint string, v coord.Values) {
			s.Endpoint(endpoint).Join(nil).Configure(BreakerSettings{Policy: v})
		}
		for part, v := range last {
			set(s, part, v)
		}
		for _, part := range rapid.Permutation(parts).Draw(t, "order") {
			set(again, part, values.Draw(t, "before"))
			set(again, part, last[part])
		}
		set(again, "one more", last[parts[0]])
		if s.Policy().Hash() == 0 || s.Policy().Hash() != again.Policy().Hash() {
			t.Fatalf("%x, and in another order %x", s.Policy().Hash(), again.Policy().Hash())
		}
		set(s, parts[0], coord.ValuesOf("something else"))
		if s.Policy().Hash() == again.Policy().Hash() {
			t.Fatalf("the same %x of other values", s.Policy().Hash())
		}
	})
}

// If this test fails, the hash has changed for unchanged settings. Members of the last release
// and of this one would then report that their policies differ.
func TestPolicyVector(t *testing.T) {
	s := NewService("svc")
	if s.Policy().Hash() != 0 {
		t.Errorf("of nothing: %x", s.Policy().Hash())
	}
	s.AddGroup(false).SetPolicy(coord.ValuesOf("budget").Number("ratio", .1).Flag("strict", true))
	for i := range model.MaxEndpoints + 1 {
		s.Endpoint(fmt.Sprint(i)).Join(nil).Configure(BreakerSettings{Policy: coord.ValuesOf("breaker").Number("window", 1e10).Text("zone", "eu")})
	}
	if got, want := s.Policy().Hash(), uint32(0xd0a82509); got != want {
		t.Errorf("got %#x, want %#x", got, want)
	}
	none := NewStandalone("svc")
	none.AddGroup(false).SetPolicy(coord.ValuesOf("x"))
	if none.Policy() != nil {
		t.Error("a process without a cluster keeps hashes of its policy")
	}
}
