package outlier

import "testing"

func TestWhichOverdueEndpointsAreLeftToTheBalancer(t *testing.T) {
	for name, c := range map[string]struct {
		healthy  []int // the attempts in flight at each healthy sibling
		overdue  int   // further overdue siblings
		inFlight int
		want     bool
	}{
		"an only primary":              {},
		"one of two":                   {healthy: []int{0}, inFlight: 5, want: true},
		"one of two, with a pile-up":   {healthy: []int{0}, inFlight: 6},
		"as many as chance explains":   {healthy: []int{10, 1}, inFlight: 25, want: true},
		"more than chance explains":    {healthy: []int{10, 1}, inFlight: 26},
		"two of four":                  {healthy: []int{0, 0}, overdue: 1, inFlight: 3, want: true},
		"two of three":                 {healthy: []int{0}, overdue: 1, inFlight: 3},
		"all siblings are overdue too": {overdue: 2, inFlight: 3},
	} {
		var siblings SiblingTally
		for _, n := range c.healthy {
			siblings.AddHealthy(n)
		}
		for range c.overdue {
			siblings.AddOverdue()
		}
		if got := siblings.Balances(c.inFlight); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
