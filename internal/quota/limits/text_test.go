package limits_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

func TestStateInWords(t *testing.T) {
	for _, tc := range []struct {
		is   limits.State
		want string
	}{
		{
			limits.State{Name: "api", Limit: limits.Limit{Count: 10, Per: time.Second}, Rate: 10, Level: 1e9, Wanted: 3, FleetWanted: 3, Live: 1},
			"api: the limit is 10 per second; this process uses 3 per second, which covers its demand; used so far 0, rejected by the provider 0, waited 0, not sent 0",
		},
		{
			limits.State{Rate: .5, Level: .1, By: limits.ByAggregators, Live: 7, Wanted: .2, FleetWanted: 2, Others: .001, Sums: limits.Sums{Used: 12, Refused: 1}},
			"the limit is 30 per minute; this process may use 6 per minute (allocated by the aggregators of 7 members), and wants 12 per minute; other clients of the account use 3.6 per hour; " +
				"total demand is 2 per second; used so far 12, rejected by the provider 1, waited 0, not sent 0",
		},
		{
			limits.State{Limit: limits.Limit{Count: 5000, Per: time.Hour}, Rate: 5000. / 3600, Level: 4, Live: 1, Sums: limits.Sums{Used: 30}},
			"the limit is 5000 per hour; this process uses nothing at the moment; used so far 30, rejected by the provider 0, waited 0, not sent 0",
		},
		{
			limits.State{Limit: limits.Limit{Count: 900, Per: 15 * time.Minute}, Rate: 1, Level: .5, Wanted: 2, Live: 1},
			"the limit is 900 in 15m0s; this process may use 30 per minute, and wants 2 per second; used so far 0, rejected by the provider 0, waited 0, not sent 0",
		},
	} {
		if got := tc.is.String(); got != tc.want {
			t.Errorf("got  %s\nwant %s", got, tc.want)
		}
	}
	for _, tc := range []struct {
		is   limits.State
		want string
	}{
		{limits.State{Wanted: 2}, "the limit is not known yet; this process uses 2 per second"},
		{limits.State{Limit: limits.Limit{Count: 10}, Rate: 10, Level: 2, Wanted: 4, By: limits.ByPart, Live: 1, Missing: 4}, "the limit is 10 concurrent calls; this process may use 2 concurrent calls (an equal share among 5 members, because no aggregators respond), and wants 4 concurrent calls"},
	} {
		if got := tc.is.Share(); got != tc.want {
			t.Errorf("got  %s\nwant %s", got, tc.want)
		}
	}
}
