package scenarios

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

func answerIn(ctx context.Context, d time.Duration, err error) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return err
	}
}

var withTimeout = retry.Policy{AttemptTimeout: time.Second}

func doWithin(ctx context.Context, g *failover.Group, d time.Duration, fn func(context.Context, failover.Endpoint) error) error {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return g.Do(ctx, fn)
}

const never = time.Hour

// steadily makes 20 calls a second for the given time, and does not wait for them.
func steadily(all *sync.WaitGroup, lasts time.Duration, call func()) {
	for range lasts / (50 * time.Millisecond) {
		time.Sleep(50 * time.Millisecond)
		all.Go(call)
	}
}

func inBubble(t *testing.T, f func(*testing.T)) {
	t.Helper()
	nettest.SkipUnderRace(t)
	virtualtime.Test(t, f)
}

// logBuffer collects the log of a group.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// take returns the log and clears it.
func (b *logBuffer) take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	text := b.text.String()
	b.text.Reset()
	return text
}
