package quota_test

import (
	"context"
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// The second of two quotas runs a hook that does not return, while the call holds a slot of the first.
func TestInterruptedHookUsesNoSlot(t *testing.T) {
	for how, interrupt := range map[string]func(){"panic": func() { panic("bug") }, "Goexit": runtime.Goexit} {
		for hook, maxWait := range map[string]time.Duration{"Waited": 0, "Refused": -1} {
			t.Run(how+" in "+hook, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					first := limiter(t, quota.Config{Limit: quota.Limit{Count: 1}})
					second := limiter(t, quota.Config{Limit: quota.Limit{Count: 1}, MaxWait: maxWait, Hooks: quota.Hooks{
						Waited:  func(context.Context, string, time.Duration) { interrupt() },
						Refused: func(context.Context, *quota.Error) { interrupt() },
					}})
					second.Allow()
					go func() {
						defer func() { _ = recover() }()
						_, err := quota.Begin(t.Context(), first, second)
						t.Errorf("Begin has returned %v", err)
					}()
					time.Sleep(time.Second)
					second.Release()
					time.Sleep(time.Second)
					for i, l := range []*quota.Limiter{first, second} {
						if l.Reserve().Delay() != 0 {
							t.Errorf("quota %d has lost its slot", i)
						}
					}
				})
			})
		}
	}
}
