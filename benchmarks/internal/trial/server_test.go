package trial

import (
	"context"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestHangHoldsRequestsUntilRestored(t *testing.T) {
	const serviceTime = 20 * time.Millisecond
	s, err := NewServer(t.Context(), false, serviceTime, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	virtualtime.Test(t, func(t *testing.T) {
		s.Inject(Fault{Hangs: true})
		time.AfterFunc(3*time.Second, func() { s.Restore(t.Context()) })
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if s.handle(ctx, "1") == nil {
			t.Error("a request completed during the fault")
		}
		err := s.handle(t.Context(), "2")
		if got, want := time.Since(start), 3*time.Second+serviceTime; err != nil || got != want {
			t.Errorf("handle returned %v after %v, want nil after %v", err, got, want)
		}
	})
}
