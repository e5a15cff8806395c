package combinations

import (
	"context"
	"time"
)

// must is for constructors, which fail only if the test has drawn invalid settings.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// sleep waits for d, and reports whether ctx has lasted that long.
func sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
