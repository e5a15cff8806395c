package container

import "testing"

func TestSparse(t *testing.T) {
	var v Sparse[[4]int]
	for _, x := range [][4]int{{}, {1}, {1}, {2}, {}} {
		if v.Set(x); v.Get() != x || (v.p == nil) != (x == [4]int{}) {
			t.Errorf("set to %v it has %v at %p", x, v.Get(), v.p)
		}
		if n := testing.AllocsPerRun(10, func() { v.Set(x) }); n > 0 {
			t.Errorf("%v allocations to set %v again", n, x)
		}
	}
}
