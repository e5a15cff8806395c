package call

import "testing"

func TestRepeatsTimeout(t *testing.T) {
	for _, tc := range []struct {
		name string
		at   Condition
		want bool
	}{
		{"nothing is known", Condition{}, true},
		{"another call has succeeded meanwhile", Condition{Silent: true, Serving: true}, true},
		{"no call has succeeded meanwhile", Condition{Silent: true}, false},
		{"the endpoint has begun to hang", Condition{Serving: true, Unresponsive: true}, false},
	} {
		retry := Count{afterTimeout: true}
		if got := retry.RepeatsTimeout(&timedOut, &tc.at); got != tc.want {
			t.Errorf("%s: RepeatsTimeout = %v, want %v", tc.name, got, tc.want)
		}
	}
}
