package inspect_test

import (
	"encoding/json"
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestLasted(t *testing.T) {
	const cleared, pod = `"cleared": "2027-01-09T12:00:48Z"`, `"root_cause": {"kind": "endpoint", "endpoint": "a"}`
	for keys, want := range map[string]string{
		cleared:                           "10 s",
		cleared + `, "lower_bound": true`: "10 s to 48 s",
		cleared + ", " + pod:              "10 s to 48 s",
		cleared + `, "cut": true`:         "at least 10 s",
		`"ongoing": true`:                 "ongoing, 10 s so far",
		// Records of earlier releases lack the key "cleared".
		pod:                   "10 s",
		`"lower_bound": true`: "at least 10 s",
	} {
		var r inspect.Incident
		if err := json.Unmarshal([]byte(`{"began": "2027-01-09T12:00:00Z", "ended": "2027-01-09T12:00:10Z", `+keys+"}"), &r); err != nil {
			t.Fatal(err)
		}
		if got := r.Lasted(); got != want {
			t.Errorf("with %s: got %q, want %q", keys, got, want)
		}
	}
}
