package retry_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestDoObeysThePushback checks that Do waits for the pause of the endpoint that accepts retries
// soonest, and that first attempts do not wait.
func TestDoObeysThePushback(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		cl := newCluster()
		p := retry.Policy{Budget: retry.NewBudget(retry.BudgetConfig{Service: "svc", Cluster: cl, Burst: 50})}
		cl.Service.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll, PushbackUntil: clock.Now() + 20*time.Second})
		cl.Service.Endpoint("b").Publish(model.Advice{AdmitRatio: model.AdmitAll, PushbackUntil: clock.Now() + 8*time.Second})
		start := time.Now()
		var at []time.Duration
		err := retry.Do(t.Context(), p, func(context.Context) error {
			if at = append(at, time.Since(start)); len(at) < 2 {
				return errDown
			}
			return nil
		})
		if err != nil || len(at) != 2 || at[0] != 0 || at[1] < 8*time.Second || at[1] > 12*time.Second {
			t.Errorf("attempts at %v: %v", at, err)
		}
	})
}

// TestErrorsReportThePushback checks that an error reports for how long the server wants no retry,
// whether or not it is retryable. The error of a whole call reports nothing, because the pause
// could not be attributed to an endpoint.
func TestErrorsReportThePushback(t *testing.T) {
	for _, tc := range []struct {
		err  error
		want time.Duration
	}{
		{errDown, 0},
		{retry.After(errDown, time.Second), time.Second},
		{retry.After(errDown, -1), -1},
		{retry.Permanent(errDown), -1},
		{retry.Permanent(retry.After(errDown, time.Second)), time.Second},
		{&retry.Error{Err: retry.After(errDown, time.Second)}, 0},
		{retry.Permanent(&retry.Error{Err: retry.After(errDown, time.Second)}), 0},
		{retry.After(&retry.Error{Err: retry.After(errDown, time.Second)}, 2*time.Second), 2 * time.Second},
	} {
		var p interface{ Pushback() time.Duration }
		if !errors.As(tc.err, &p) {
			if tc.want != 0 {
				t.Errorf("%#v tells nothing", tc.err)
			}
		} else if got := p.Pushback(); got != tc.want {
			t.Errorf("%#v tells %v, want %v", tc.err, got, tc.want)
		}
	}
}
