package dialtimeout

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestTimeoutExcludesDNS checks that the dial timeout does not include name resolution.
func TestTimeoutExcludesDNS(t *testing.T) {
	for name, tc := range map[string]struct {
		lookup, accept time.Duration
		ok             bool
	}{
		"well":          {0, time.Second, true},
		"away":          {0, time.Minute, false},
		"slow DNS":      {10 * time.Second, time.Second, true},
		"slow and away": {10 * time.Second, time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				wait := func(ctx context.Context, d time.Duration) error {
					select {
					case <-time.After(d):
						return nil
					case <-ctx.Done():
						return ctx.Err()
					}
				}
				began := time.Now()
				_, err := Wrap(func(ctx context.Context, _, _ string) (net.Conn, error) {
					if trace := httptrace.ContextClientTrace(ctx); tc.lookup > 0 {
						trace.DNSStart(httptrace.DNSStartInfo{})
						if err := wait(ctx, tc.lookup); err != nil {
							return nil, err
						}
						trace.DNSDone(httptrace.DNSDoneInfo{})
					}
					return nil, wait(ctx, tc.accept)
				})(t.Context(), "tcp", "pod:80")
				if (err == nil) != tc.ok {
					t.Errorf("got %v", err)
				}
				if err != nil && (!attempts.NoConnection(err) || !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != tc.lookup+Max) {
					t.Errorf("got %v after %v", err, time.Since(began))
				}
			})
		})
	}
}
