package breaker_test

import (
	"context"
	"crypto/x509"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestRejectionsNameTheLastError(t *testing.T) {
	outage := &model.Advice{Outage: model.Outage{State: model.Failing}}
	for cause, want := range map[error]struct {
		kind     string
		hopeless bool
	}{
		x509.UnknownAuthorityError{}:                                    {"x509: certificate signed by unknown authority", true},
		attempts.Permanent(errors.New("cannot store the order of Ann")): {"an error of type *errors.errorString", false},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			b := breaker.New("a", breaker.Config{})
			times(10, b, cause)
			r, ctx := breaker.RecordOf(b), t.Context()
			for name, reject := range map[string]func() error{
				"local":  func() error { return b.Do(ctx, func(context.Context) error { return nil }) },
				"shared": func() error { return r.ThrottleError(outage, 0, false) },
				"retry":  func() error { return r.ThrottleError(outage, 0, true) },
				"limit":  r.NoRetry,
			} {
				err := reject()
				if !strings.HasSuffix(err.Error(), "ago): "+want.kind) || errors.Is(err, cause) || !attempts.NotSent(err) {
					t.Errorf("%s: %v; want it to name the kind of the cause without matching it", name, err)
				}
				if _, refusal := attempts.DescribeRejection(err); refusal.Hopeless != want.hopeless {
					t.Errorf("%s: Hopeless is %v for %v", name, refusal.Hopeless, err)
				}
				if ready := attempts.With(ctx, func(t *attempts.Terms) { t.WaitForReady = true }); attempts.Classify(ready, err, false, nil).Hopeless {
					t.Errorf("%s: a call with WaitForReady would not wait", name)
				}
				if reject() != err {
					t.Errorf("%s: each rejection has a new error", name)
				}
			}
			time.Sleep(12 * time.Second)
			if times(1, b, nil); r.LastError(clock.Now()).Hopeless {
				t.Error("the endpoint is hopeless after a success")
			}
		})
	}
}
