package quota_test

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// TestReportedRemainder has a program admit calls itself, and report each response with Heard.
func TestReportedRemainder(t *testing.T) {
	daily := quota.Limit{Count: 1000, Per: 24 * time.Hour}
	for name, tc := range map[string]struct {
		stated      quota.Limit
		cost        int
		least, most int // admitted calls
	}{
		"most of it is used":       {daily, 1, 950, 1000},
		"also by expensive calls":  {daily, 50, 19, 20},
		"a lower count holds":      {quota.Limit{Count: 100, Per: daily.Per}, 1, 1, 2},
		"a longer period holds":    {quota.Limit{Count: 1000, Per: 7 * daily.Per}, 1, 1, 2},
		"a stated burst holds too": {quota.Limit{Count: 1000, Per: daily.Per, Burst: 5}, 1, 5, 6},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l, admitted := limiter(t, quota.Config{Limit: tc.stated}), 0
				for range 2000 {
					if l.AllowN(tc.cost) {
						admitted++
						l.Heard(quota.Status{HasLeft: true, Left: daily.Count - float64(admitted*tc.cost), Limit: daily.Count, Per: daily.Per, Reset: time.Hour})
					}
					time.Sleep(time.Millisecond)
				}
				if admitted < tc.least || admitted > tc.most {
					t.Errorf("%d calls were admitted, want %d to %d", admitted, tc.least, tc.most)
				}
			})
		})
	}
}

func TestCallsDoNotWaitForAResponseThatNobodyReports(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l, began := limiter(t, quota.Config{Limit: quota.Limit{Count: 1000, Per: 24 * time.Hour}}), time.Now()
		l.Allow()
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		if _, err := quota.Begin(ctx, l); err == nil || time.Since(began) > 0 {
			t.Errorf("the call ended with %v after %v, want a rejection at once", err, time.Since(began))
		}
	})
}

func TestAJobThatRunsOncePerPeriod(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := limiter(t, quota.Config{Limit: quota.Limit{Count: 100, Per: time.Hour}})
		time.Sleep(time.Second)
		for run := range 4 {
			time.Sleep(time.Hour)
			if !l.AllowN(35) || !l.AllowN(35) {
				t.Errorf("run %d was rejected: %v", run, l.Explain())
			}
		}
	})
}
