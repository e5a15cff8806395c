package main

import (
	"context"
	"errors"
	"io"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

func TestClassify(t *testing.T) {
	const kept, lost = true, false
	for name, c := range map[string]struct {
		err              error
		safety           safety
		connected        bool
		repeated, outage bool
	}{
		"duplicate key":           {&pgconn.PgError{Code: "23505"}, repeatable, kept, false, false},
		"deadlock":                {&pgconn.PgError{Code: "40P01"}, atMostOnce, kept, true, false},
		"read-only":               {&pgconn.PgError{Code: "25006"}, atMostOnce, kept, true, true},
		"shutdown":                {&pgconn.PgError{Code: "57P01"}, repeatable, lost, true, true},
		"shutdown, once":          {&pgconn.PgError{Code: "57P01"}, atMostOnce, lost, false, true},
		"lost connection":         {io.ErrUnexpectedEOF, repeatable, lost, true, true},
		"lost connection, once":   {io.ErrUnexpectedEOF, atMostOnce, lost, false, true},
		"timeout, once":           {context.DeadlineExceeded, atMostOnce, lost, false, true},
		"timeout before sending":  {context.DeadlineExceeded, repeatable, kept, true, true},
		"bad argument":            {errors.New("failed to encode"), repeatable, kept, false, false},
		"temp_file_limit":         {&pgconn.PgError{Code: "53400"}, repeatable, kept, false, false},
		"full disk":               {&pgconn.PgError{Code: "53100"}, repeatable, kept, true, true},
		"malformed request":       {&pgconn.PgError{Code: "08P01"}, repeatable, kept, false, false},
		"pooler without a server": {&pgconn.PgError{Code: "08P01"}, repeatable, lost, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, err := failover.New("db", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b"}}, ActivePassive: &failover.ActivePassive{TwoWay: true}})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			repeated := false
			for range 10 {
				runs := 0
				_ = g.Do(t.Context(), func(context.Context, failover.Endpoint) error { runs++; return classify(c.err, c.safety, c.connected) })
				repeated = repeated || runs > 1
				time.Sleep(500 * time.Millisecond)
			}
			if a, _ := g.Active(); repeated != c.repeated || a.Epoch > 0 != c.outage {
				t.Errorf("%s: repeated is %v, and %v", name, repeated, a)
			}
		})
	}
}

func TestBadStatementsSpareTheServer(t *testing.T) {
	url := os.Getenv("EXAMPLE_TEST_SERVER")
	if url == "" {
		t.Skip("TestBadStatements in the parent directory runs it with a server")
	}
	url += "&temp_file_limit=0&work_mem=64kB"
	for name, c := range map[string]struct {
		sql  string
		args []any
	}{
		"wrong type":                {`SELECT $1::int`, []any{struct{}{}}},
		"overflow":                  {`SELECT $1::smallint`, []any{1 << 20}},
		"missing argument":          {`SELECT $1::int, $2::int`, []any{1}},
		"the same, unprepared":      {`SELECT $1::int, $2::int`, []any{pgx.QueryExecModeExec, 1}},
		"the same, simple protocol": {`SELECT $1::int, $2::int`, []any{pgx.QueryExecModeSimpleProtocol, 1}},
		"zero byte":                 {`SELECT $1::text`, []any{"\x00"}},
		"temp_file_limit":           {`SELECT count(*) FROM generate_series(1, 100000)`, nil},
	} {
		t.Run(name, func(t *testing.T) {
			db, err := open(t.Context(), nil, []failover.Endpoint{{Name: "primary", URL: url}, {Name: "standby", URL: url + "&default_transaction_read_only=on"}})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			for _, s := range []safety{repeatable, atMostOnce} {
				for range 30 {
					err := db.Exec(t.Context(), s, c.sql, c.args...)
					if e, ok := errors.AsType[*retry.Error](err); !ok || e.Attempts != 1 {
						t.Fatalf("want one failed attempt, got %v", err)
					}
				}
			}
			err = db.Exec(retry.WithFailFast(t.Context()), repeatable, `SELECT 1`)
			if err != nil {
				t.Errorf("a valid statement: %v", err)
			}
		})
	}
}
