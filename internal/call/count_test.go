package call

import "testing"

func TestRepeatsTimeout(t *testing.T) {
	retry := Count{afterTimeout: true}
	if !retry.RepeatsTimeout(&timedOut, &Condition{Silent: true}) {
		t.Error("a second timeout at an idle endpoint does not count")
	}
	if retry.RepeatsTimeout(&timedOut, &Condition{Silent: true, Unresponsive: true}) {
		t.Error("a second timeout at an endpoint that hangs counts")
	}
}
