package breaker_test

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestStaleConnections checks that a breaker stays closed while calls use up connections to a
// server that has been replaced, and that it opens if new connections break too.
func TestStaleConnections(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		b := breaker.New("db", breaker.Config{})
		call := func(err error) error {
			time.Sleep(10 * time.Millisecond)
			return b.Do(t.Context(), func(context.Context) error { return err })
		}
		reset := fmt.Errorf("query: %w", io.ErrUnexpectedEOF)
		if err := call(nil); err != nil {
			t.Fatal(err)
		}
		for range 100 {
			_ = call(reset)
		}
		if s := b.State(); s != breaker.Closed {
			t.Errorf("it is %v after a second of broken connections", s)
		}
		for range 500 {
			_ = call(reset)
		}
		if s := b.State(); s != breaker.Open {
			t.Errorf("it is %v after six", s)
		}
	})
}

// A response that broke off was not on a stale connection, so recent successes do not excuse it.
func TestReportedBreaksOpenAStandaloneBreaker(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const downloads = 50
		b := breaker.New("files", breaker.Config{})
		for range downloads {
			if err := b.Do(t.Context(), func(context.Context) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
		for range downloads {
			b.Report(io.ErrUnexpectedEOF)
		}
		if got := b.State(); got != breaker.Open {
			t.Errorf("the breaker is %v, want open", got)
		}
	})
}
