package main

import "testing"

func TestNoCallIsLost(t *testing.T) {
	for _, f := range faults {
		served, err := run(f)
		if err != nil || served["primary"]+served["standby"] != calls {
			t.Errorf("%s: the responses were %v: %v", f.name, served, err)
		}
	}
}
