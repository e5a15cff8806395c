package main

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/murmuration-go/murmuration/failover"
)

func TestClassify(t *testing.T) {
	for name, c := range map[string]struct {
		err              error
		safety           safety
		repeated, outage bool
	}{
		"duplicate key":         {&pgconn.PgError{Code: "23505"}, repeatable, false, false},
		"deadlock":              {&pgconn.PgError{Code: "40P01"}, atMostOnce, true, false},
		"read-only":             {&pgconn.PgError{Code: "25006"}, atMostOnce, true, true},
		"shutdown":              {&pgconn.PgError{Code: "57P01"}, repeatable, true, true},
		"shutdown, once":        {&pgconn.PgError{Code: "57P01"}, atMostOnce, false, true},
		"lost connection":       {io.ErrUnexpectedEOF, repeatable, true, true},
		"lost connection, once": {io.ErrUnexpectedEOF, atMostOnce, false, true},
		"timeout, once":         {context.DeadlineExceeded, atMostOnce, false, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, err := failover.New("db", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b"}}, ActivePassive: &failover.ActivePassive{}})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			repeated := false
			for range 10 {
				runs := 0
				_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { runs++; return classify(c.err, c.safety) })
				repeated = repeated || runs > 1
				time.Sleep(500 * time.Millisecond)
			}
			if a, _ := g.Active(); repeated != c.repeated || a.Epoch > 0 != c.outage {
				t.Errorf("%s: repeated is %v, and %v", name, repeated, a)
			}
		})
	}
}
