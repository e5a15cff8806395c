package retry_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func TestCallInfoOfAnError(t *testing.T) {
	broken := errors.Join(errors.New("first"), errors.New("second"))
	for _, c := range []struct {
		err  error
		want string
	}{
		{broken, "failed after 3 attempts in 3 s: first second; stopped: the call has used all its attempts"},
		{retry.Permanent(broken), "failed after 1 attempt in 1 s: first second; stopped: this error is not retryable"},
		{retry.After(broken, -1), "failed after 1 attempt in 1 s: first second; stopped: the server has asked for no retry"},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			var hooked retry.CallInfo
			p := retry.Policy{BaseDelay: -1, Hooks: retry.Hooks{CallEnd: func(_ context.Context, info retry.CallInfo) { hooked = info }}}
			err := retry.Do(t.Context(), p, func(context.Context) error {
				time.Sleep(time.Second)
				return c.err
			})
			info, _ := errors.AsType[retry.CallInfo](fmt.Errorf("wrapped: %w", err))
			if got := fmt.Sprint(info); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
			if hooked != info {
				t.Errorf("the hook got %v", hooked)
			}
		})
	}
}

func TestCallInfoOfARejection(t *testing.T) {
	for _, rejection := range []error{&breaker.OpenError{Service: "db"}, &quota.Error{Quota: "db", Cost: 1, Err: context.DeadlineExceeded}} {
		info, ok := errors.AsType[retry.CallInfo](rejection)
		if !ok || info.Attempts != 0 || info.Stop != rejection {
			t.Errorf("%v has the summary %v", rejection, info)
		}
	}
}
