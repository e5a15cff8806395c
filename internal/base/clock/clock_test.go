package clock

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestNow checks that no time is near 0, which stands for never, in virtual time as well as in real
// time.
func TestNow(t *testing.T) {
	check := func(t *testing.T) {
		if now := Now(); now < 365*24*time.Hour {
			t.Errorf("it is %v", now)
		}
	}
	check(t)
	synctest.Test(t, check)
}

// TestVirtualTimeRepeats checks that virtual time reads the same in each run. Buckets and samples
// depend on the reading, so otherwise a test could always pass in one process and always fail in
// the next.
func TestVirtualTimeRepeats(t *testing.T) {
	if now := Now(); now < MinRealTime {
		t.Errorf("real time reads %v, like virtual time", now)
	}
	synctest.Test(t, func(t *testing.T) {
		if now, want := Now(), 946684800*time.Second-123456789; now != want || now >= MinRealTime {
			t.Errorf("virtual time begins at %d, want %d", now, want)
		}
	})
}
