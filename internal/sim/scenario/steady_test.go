package scenario

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// requests returns how many virtual requests each test of a steady state makes: the number in the
// environment variable REQUESTS, such as 1e8, or one that is enough for a quick test.
func requests(t *testing.T, otherwise int) int {
	s := os.Getenv("REQUESTS")
	if s == "" {
		if brief() {
			return otherwise / 10
		}
		return otherwise
	}
	n, err := strconv.ParseFloat(s, 64)
	if err != nil || n < 1 || n > 1e10 {
		t.Fatalf("REQUESTS is %q; it must be a number, such as 1e8", s)
	}
	return int(n)
}

// shows returns a function that reports the progress of a long run.
func shows(name string) func(float64) {
	if os.Getenv("REQUESTS") == "" {
		return nil
	}
	began, stated := time.Now(), time.Now()
	return func(done float64) {
		if time.Since(stated) > 20*time.Second {
			stated = time.Now()
			left := time.Duration(float64(time.Since(began)) * (1 - done) / done)
			fmt.Fprintf(os.Stderr, "%s: %.0f %%, about %v left\n", name, 100*done, left.Round(time.Second))
		}
	}
}

// TestFewErrorsNeverTrip is a long version of S7. It checks that a service with 5 % errors, fast or
// slow, is never throttled and that its retries are never limited.
func TestFewErrorsNeverTrip(t *testing.T) {
	n := requests(t, 1_000_000)
	for _, members := range []int{10, 100, 1000} {
		for _, how := range []sim.Fate{sim.Rejected, sim.Dropped} {
			name := fmt.Sprintf("%d members, %v", members, how)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				s := Steady{N: members, Seed: 7, Load: 100 * float64(members), Share: .05, How: how, Requests: n / 2, Progress: shows(name)}
				r := s.Run()
				t.Logf("%d requests in %v: %d trips, %d times not-load, goodput %.3f", r.Requests, r.Virtual.Round(time.Second), r.Trips, r.RetryLimits, r.Goodput)
				if r.Trips > 0 || r.RetryLimits > 0 {
					t.Errorf("throttled %d times, retries limited %d times", r.Trips, r.RetryLimits)
				}
			})
		}
	}
}

// TestErrorFloor checks that a constant error rate of 15 % never causes throttling, and limits
// retries for at most 1 % of the time, even if each member makes only one call per second or fewer.
func TestErrorFloor(t *testing.T) {
	n := requests(t, 200_000)
	for _, members := range []int{3, 10, 100, 1000} {
		for _, each := range []float64{100, 1, .1} {
			for _, how := range []sim.Fate{sim.Rejected, sim.Dropped} {
				name := fmt.Sprintf("%d members, %g a second each, %v", members, each, how)
				t.Run(name, func(t *testing.T) {
					testenv.Sample(t, each > 1)
					if each < 1 && (brief() || members > 100) || each <= 1 && brief() && members > 10 {
						t.Skip("takes long: little happens in much time")
					}
					t.Parallel()
					few := n
					if each <= 1 {
						few = min(n, 200_000)
						if os.Getenv("REQUESTS") == "" {
							few = min(n, 20_000)
						}
					}
					s := Steady{N: members, Seed: 15, Load: each * float64(members), Share: .15, How: how, Requests: few, Progress: shows(name)}
					r := s.Run()
					t.Logf("%d requests in %v: %d trips, limited for %.4f of the time", r.Requests, r.Virtual.Round(time.Second), r.Trips, r.Restricted)
					// With little traffic a run this short has only a few episodes, of
					// about a hundred requests each. REQUESTS=1e6 gives a reliable share.
					most := .01
					if each <= 1 && os.Getenv("REQUESTS") == "" {
						most = .03
					}
					if r.Trips > 0 || r.Restricted > most {
						t.Errorf("throttled %d times, limited for %.4f of the time", r.Trips, r.Restricted)
					}
				})
			}
		}
	}
}
