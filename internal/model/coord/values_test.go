package coord

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// A value that a later release adds changes nothing while it is zero. Different sequences of
// values are always encoded differently.
func TestValues(t *testing.T) {
	old := ValuesOf("budget").Number("ratio", .1)
	if later := old.Number("new", 0).Flag("strict", false).Text("zone", ""); string(later) != string(old) {
		t.Errorf("%q, and with what is zero %q", old, later)
	}
	type value struct {
		name, text string
		number     int8
	}
	all := rapid.SliceOf(rapid.Custom(func(t *rapid.T) value {
		if rapid.Bool().Draw(t, "text") {
			return value{name: "text", text: rapid.StringN(1, 3, 9).Draw(t, "text")}
		}
		return value{name: rapid.SampledFrom([]string{"a", "ab"}).Draw(t, "name"), number: rapid.Int8Range(1, 3).Draw(t, "number")}
	}))
	written := func(all []value) (v Values) {
		for _, x := range all {
			if v = v.Text(x.name, x.text); x.number != 0 {
				v = v.Number(x.name, float64(x.number))
			}
		}
		return v
	}
	property.Check(t, func(t *rapid.T) {
		one, other := all.Draw(t, "one"), all.Draw(t, "other")
		if slices.Equal(one, other) != (string(written(one)) == string(written(other))) {
			t.Fatalf("%q and %q", written(one), written(other))
		}
	})
}
