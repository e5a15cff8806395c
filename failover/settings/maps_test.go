package settings

import (
	"reflect"
	"testing"
	"time"
)

type section = map[string]any

// examples/observe/configfiles tests the same with viper and koanf themselves.
func TestFromMap(t *testing.T) {
	values := section{
		"endpoints": []string{"a"}, "zone": `"west"`, "await": time.Second, "drain_over": "", "retry": Retry{MaxAttempts: 2},
		"budget": section{"ratio": float32(0.1), "burst": uint8(3)}, "routes": []section{{"name": "a.B", "max_attempts": int32(1)}},
	}
	want := parse(t, `{"endpoints": ["a"], "zone": "west", "await": "1s", "retry": {"max_attempts": 2},
		"budget": {"ratio": 0.1, "burst": 3}, "routes": {"a.B": {"max_attempts": 1}}}`)
	for path, all := range map[string]section{"": values, "Pay.EU": {"pay": section{"eu": values}}, "pay.eu": {"Pay.EU": values, "pay": 1}} {
		if got, err := FromMap(all, path); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v", path, got, err)
		}
	}
	for problem, all := range map[string]section{
		"p: it is missing": {"q": values},
		"missing or empty": {"p": nil},
		"2 sections":       {"p": values, "P": values},
		"p.await is 30":    {"p": section{"await": 30}},
		"with a name":      {"p": section{"routes": []any{section{}, 1, nil}}},
		"set already":      {"p": section{"routes": `[{"name": "a"}, {"name": "a"}]`}},
	} {
		_, err := FromMap(all, "p")
		wantError(t, err, problem)
	}
}

func TestUnmarshalMapstructureKeepsDefaults(t *testing.T) {
	const defaults = `{"endpoints": ["a"], "zone": "z", "routes": {"a": {}}, "health_check": {"grpc": true}}`
	s := parse(t, defaults)
	tree := section{"endpoints": "b", "routes": section{"b": nil}, "health_check": section{"grpc": false}, "await": 30}
	if err := s.UnmarshalMapstructure(tree); err == nil || !reflect.DeepEqual(s, parse(t, defaults)) {
		t.Errorf("got %+v, %v", s, err)
	}
	delete(tree, "await")
	want := parse(t, `{"endpoints": ["b"], "zone": "z", "routes": {"a": {}, "b": {}}}`)
	if err := s.UnmarshalMapstructure(tree); err != nil || !reflect.DeepEqual(s, want) {
		t.Errorf("got %+v, %v", s, err)
	}
}
