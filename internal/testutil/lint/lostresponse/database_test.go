package lostresponse

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// A database runs each statement at once, and then responds to it.
type database struct {
	respond    func(ctx context.Context, statement int) error
	statements int
}

var db *database

func (d *database) run(ctx context.Context) error {
	d.statements++
	return d.respond(ctx, d.statements)
}

func find(ctx context.Context, _ int) (string, error) { return "book", db.run(ctx) }

func insert(ctx context.Context, _ string) error { return db.run(ctx) }

func loseFirstResponse(_ context.Context, statement int) error {
	if statement == 1 {
		return io.ErrUnexpectedEOF
	}
	return nil
}

func respondAfter(d time.Duration) func(context.Context, int) error {
	return func(ctx context.Context, _ int) error {
		select {
		case <-time.After(d):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func TestDatabase(t *testing.T) {
	read := func(ctx context.Context) error {
		_, err := name(ctx, 1)
		return err
	}
	write := func(ctx context.Context) error { return order(ctx, "book") }
	writeAfterOutage := func(ctx context.Context) error {
		for orders.State() != breaker.Open {
			orders.Do(ctx, func(context.Context) error { return io.ErrUnexpectedEOF })
		}
		return write(ctx)
	}
	for _, c := range []struct {
		name       string
		call       func(context.Context) error
		respond    func(context.Context, int) error
		statements int
		err        error
	}{
		{"a read loses its response", read, loseFirstResponse, 2, nil},
		{"a write loses its response", write, loseFirstResponse, 1, io.ErrUnexpectedEOF},
		{"a write gets no response", write, respondAfter(time.Hour), 1, context.DeadlineExceeded},
		{"a commit outlasts the attempt timeout", write, respondAfter(2 * policy.AttemptTimeout), 1, nil},
		{"a write meets an open breaker", writeAfterOutage, respondAfter(0), 1, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				// The block's own breaker and budget have begun on the real clock.
				orders = breaker.New("orders-db", breaker.Config{})
				defer orders.Close()
				policy.Budget = retry.NewBudget(retry.BudgetConfig{Service: "orders-db"})
				db = &database{respond: c.respond}

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if err := c.call(ctx); !errors.Is(err, c.err) {
					t.Errorf("got the error %v; want %v", err, c.err)
				}
				if db.statements != c.statements {
					t.Errorf("the statement has run %d times; want %d", db.statements, c.statements)
				}
			})
		})
	}
}
