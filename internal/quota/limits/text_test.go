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
			"api: of 10 a second this process uses 3 a second, which is all it wants; used so far 0, refused by the vendor 0, waited 0, not sent 0",
		},
		{
			limits.State{Rate: .5, Level: .1, By: limits.ByStewards, Live: 7, Wanted: .2, FleetWanted: 2, Others: .001, Sums: limits.Sums{Used: 12, Refused: 1}},
			"of 30 a minute this process may use 6 a minute (decided by the stewards of 7 members), and wants 12 a minute; strangers on the account use 3.6 an hour; " +
				"all together want 2 a second; used so far 12, refused by the vendor 1, waited 0, not sent 0",
		},
		{
			limits.State{Limit: limits.Limit{Count: 5000, Per: time.Hour}, Rate: 5000. / 3600, Level: 4, Live: 1, Sums: limits.Sums{Used: 30}},
			"of 5000 an hour this process uses nothing at the moment; used so far 30, refused by the vendor 0, waited 0, not sent 0",
		},
		{
			limits.State{Limit: limits.Limit{Count: 900, Per: 15 * time.Minute}, Rate: 1, Level: .5, Wanted: 2, Live: 1},
			"of 900 in 15m0s this process may use 30 a minute, and wants 2 a second; used so far 0, refused by the vendor 0, waited 0, not sent 0",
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
		{limits.State{Wanted: 2}, "the limit is not known yet; this process uses 2 a second"},
		{limits.State{Limit: limits.Limit{Count: 10}, Rate: 10, Level: 2, Wanted: 4, By: limits.ByPart, Live: 1, Missing: 4}, "of 10 at the same time this process may use 2 at the same time (its part among 5 members, since it hears no stewards), and wants 4 at the same time"},
	} {
		if got := tc.is.Share(); got != tc.want {
			t.Errorf("got  %s\nwant %s", got, tc.want)
		}
	}
}
