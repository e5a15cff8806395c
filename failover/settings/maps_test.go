package settings

import (
	"log"
	"reflect"
	"strings"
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

func TestUnmarshalMapstructureWarnsWhereFromMapFails(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	for key, c := range map[string]struct {
		tree section
		want Settings
	}{
		"pin":                   {section{"pin": 987654}, Settings{}},
		"queue.note":            {section{"queue": section{"note": "a"}}, Settings{}},
		"queue.maxcalls":        {section{"queue": section{"maxcalls": 0}}, Settings{}},
		"retry.maxattempts":     {section{"retry": section{"maxattempts": 500}}, Settings{Retry: Retry{MaxAttempts: 500}}},
		"budget.ratio":          {section{"budget": section{"ratio": nil}}, Settings{}},
		"drainover":             {section{"drainover": 0}, Settings{}},
		"await":                 {section{"await": 5e9}, Settings{Await: Duration(5 * time.Second)}},
		"zone":                  {section{"zone": 1}, Settings{Zone: "1"}},
		"endpoints":             {section{"endpoints": []any{}}, Settings{}},
		"endpoints[0].internal": {section{"endpoints": section{"url": "a", "internal": 1}}, Settings{Endpoints: []Endpoint{{URL: "a", Internal: true}}}},
	} {
		logged.Reset()
		var got Settings
		err := got.UnmarshalMapstructure(c.tree)
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, %v", key, got, err)
		}
		if text := logged.String(); !strings.Contains(text, key+":") || strings.Contains(text, "987654") {
			t.Errorf("%s: the log has %q", key, text)
		}
		if _, err := FromMap(c.tree, ""); err == nil {
			t.Errorf("%s: FromMap accepts it", key)
		}
	}
}

func TestUnmarshalMapstructureRejectsUnusableValues(t *testing.T) {
	for _, tree := range []section{
		{"await": "soon"}, {"await": 1e30}, {"zone": section{}}, {"endpoints": 1},
		{"budget": section{"ratio": "NaN"}}, {"budget": section{"burst": 1e30}},
	} {
		err := new(Settings).UnmarshalMapstructure(tree)
		if err == nil {
			t.Errorf("%v is accepted", tree)
		}
	}
}
