package testenv

import "testing"

// Thorough reports whether all tests that must pass before a merge are enabled. Slow implies it.
func Thorough() bool { return enabled("THOROUGH") || Slow() }

// ThoroughOnly skips an expensive test unless thorough tests are enabled.
func ThoroughOnly(t testing.TB) {
	t.Helper()
	QuickSample(t, false)
}

// QuickSample skips a case of a table unless it is in the sample that a plain go test runs, or
// thorough tests are enabled.
func QuickSample(t testing.TB, in bool) {
	t.Helper()
	if !in && !Thorough() {
		t.Skip("only a sample of the expensive tests runs by default; set THOROUGH=1 to run this one")
	}
}

// Size returns quick for a plain go test, and thorough if thorough tests are enabled.
func Size[T any](quick, thorough T) T {
	if Thorough() {
		return thorough
	}
	return quick
}
