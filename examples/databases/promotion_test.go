//go:build unix

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	writeInterval = 100 * time.Millisecond // of each replica
	writesAfter   = 40                     // by each replica after an event, before the next one
	downtime      = 2 * time.Second        // of a restart
	postgresURL   = "postgres://app@%s/postgres?sslmode=disable"
)

// runPlainPGX is the program in ./postgres with pgx's own list of hosts, in a retry loop.
func runPlainPGX(hosts []string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	pool, err := pgxpool.New(ctx, fmt.Sprintf(postgresURL, strings.Join(hosts, ","))+"&target_session_attrs=read-write")
	if err != nil {
		return err
	}
	defer pool.Close()
	write := func(id string) error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		for ; ; time.Sleep(100 * time.Millisecond) {
			if _, err := pool.Exec(ctx, `INSERT INTO orders VALUES ($1, 'pgx') ON CONFLICT DO NOTHING`, id); err == nil || ctx.Err() != nil {
				return err
			}
		}
	}
	slog.Info("started")
	var calls sync.WaitGroup
	defer calls.Wait()
	for tick := time.Tick(writeInterval); ctx.Err() == nil; <-tick {
		calls.Go(func() { slog.Info("call", "error", write(rand.Text())) })
	}
	return nil
}

// instance is a PostgreSQL server that keeps its port and its data across restarts.
type instance struct {
	*server
	t    *testing.T
	dir  string
	port int
}

func (s *instance) run(name string, args ...string) {
	if out, err := command(s.t, name, append(args, "-D", s.dir+"/data")...).CombinedOutput(); err != nil {
		s.t.Fatalf("%s: %v\n%s", name, err, out)
	}
}

// query repeats a statement until the server runs it, and scans its row if there are targets.
func (s *instance) query(sql string, targets ...any) {
	eventually(s.t, func(ctx context.Context) error {
		conn, err := pgx.Connect(ctx, s.url(postgresURL))
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		if err = conn.QueryRow(ctx, sql).Scan(targets...); len(targets) == 0 && errors.Is(err, pgx.ErrNoRows) {
			return nil
		}
		return err
	})
}

func (s *instance) start(args ...string) {
	s.server = start(s.t, s.port, "postgres", append(args, "-D", s.dir+"/data", "-p", strconv.Itoa(s.port), "-k", s.dir,
		"-c", "listen_addresses=127.0.0.1", "-c", "fsync=off", "-c", "wal_keep_size=256MB", "-c", "wal_retrieve_retry_interval=200ms")...)
	s.query(`SELECT 1`, new(int))
}

// follow starts the server as a standby, and waits until it streams from the primary.
func (s *instance) follow(primary *instance) {
	if err := os.WriteFile(s.dir+"/data/standby.signal", nil, 0o644); err != nil {
		s.t.Fatal(err)
	}
	s.start("-c", "primary_conninfo="+primary.url(postgresURL))
	primary.query(`SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'`, new(int))
}

// stop shuts the server down cleanly for SIGINT. SIGQUIT aborts it, so that it needs crash recovery.
func (s *instance) stop(sig syscall.Signal, downFor time.Duration) {
	_ = s.cmd.Process.Signal(sig)
	_ = s.cmd.Wait()
	time.Sleep(downFor)
}

func (s *instance) promote() { s.query(`SELECT pg_promote()`, new(bool)) }

// rows counts what the example and plain pgx have written.
func (s *instance) rows() (n [2]int) {
	s.query(`SELECT count(*) FILTER (WHERE item <> 'pgx'), count(*) FILTER (WHERE item = 'pgx') FROM orders`, &n[0], &n[1])
	return n
}

// writers are replicas of the example, at index 0, and as many with plain pgx.
type writers struct {
	t            *testing.T
	binary       string
	running, all [2][]*process
}

func (w *writers) add(primary, standby *instance) {
	var seeds []string
	for _, p := range w.all[0] { // including those that have ended
		seeds = append(seeds, p.address)
	}
	for i, cmd := range []*exec.Cmd{
		exec.Command(w.binary, "-primary", primary.url(postgresURL), "-standby", standby.url(postgresURL),
			"-seeds", strings.Join(seeds, ","), "-interval", writeInterval.String()),
		roleCommand(os.Args[0], "pgx", primary.addr, standby.addr),
	} {
		p := startProcess(w.t, cmd)
		w.running[i], w.all[i] = append(w.running[i], p), append(w.all[i], p)
	}
}

func (w *writers) rollingRestart(primary, standby *instance) {
	for range w.running[0] {
		stopAll(w.t, []*process{w.running[0][0], w.running[1][0]})
		w.running = [2][]*process{w.running[0][1:], w.running[1][1:]}
		w.add(primary, standby)
		w.awaitWrites(5)
	}
}

// awaitWrites waits until each replica writes again, and has gone on for the time of n writes.
func (w *writers) awaitWrites(n int) {
	for _, d := range []time.Duration{0, time.Duration(n) * writeInterval} {
		after := time.Now().Add(d)
		for _, fleet := range w.running {
			for _, p := range fleet {
				p.await(w.t, "a write", func(e event) bool { return e.Msg == "call" && e.Error == "" && e.Time.After(after) })
			}
		}
	}
}

func (w *writers) failed() (n [2]int) {
	for i, fleet := range w.all {
		for _, p := range fleet {
			for _, e := range p.log() {
				if e.Msg == "call" && e.Error != "" {
					n[i]++
				}
			}
		}
	}
	return n
}

// TestPromotions takes two servers with streaming replication through the events of a database's
// life, and prints a table that compares the example with pgx.
func TestPromotions(t *testing.T) {
	if os.Getenv("SLOW") == "" && os.Getenv("CI") == "" {
		t.Skip("it takes over a minute; set SLOW=1")
	}
	w := &writers{t: t, binary: filepath.Join(t.TempDir(), "orders")}
	if out, err := exec.Command("go", "build", "-o", w.binary, "./postgres").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	a := &instance{t: t, dir: folder(t), port: free(t)}
	a.run("initdb", "-U", "app", "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C")
	a.start()
	a.query(`CREATE TABLE orders (id text PRIMARY KEY, item text)`)
	b := &instance{t: t, dir: folder(t), port: free(t)}
	b.run("pg_basebackup", "-d", a.url(postgresURL), "--checkpoint=fast", "--no-sync")
	b.follow(a)
	for range 3 {
		w.add(a, b)
	}
	w.awaitWrites(writesAfter)

	t.Log("| event | failed writes: example | pgx | rows at the deposed primary: example | pgx |")
	for _, e := range []struct {
		name    string
		deposed bool // a runs as a second primary during the event
		happen  func()
	}{
		{"the primary restarts", false, func() { a.stop(syscall.SIGINT, downtime); a.start() }},
		{"the standby restarts", false, func() { b.stop(syscall.SIGINT, downtime); b.follow(a) }},
		{"a planned switchover", false, func() { a.stop(syscall.SIGINT, 0); b.promote(); a.follow(b) }},
		{"and back", false, func() { b.stop(syscall.SIGINT, 0); a.promote(); b.follow(a) }},
		{"a crash and a promotion", false, func() { a.stop(syscall.SIGQUIT, downtime); b.promote() }},
		{"the old primary returns", true, func() {}},
		{"the new primary restarts", true, func() { b.stop(syscall.SIGINT, downtime); b.start() }},
		{"a rolling restart", true, func() { w.rollingRestart(a, b) }},
		{"one that swaps the URLs", true, func() { w.rollingRestart(b, a) }},
	} {
		var before, after [2]int
		earlier := w.failed()
		if e.deposed {
			a.start()
			before = a.rows()
		}
		e.happen()
		if w.awaitWrites(writesAfter); e.deposed {
			after = a.rows()
			a.stop(syscall.SIGINT, 0) // so that pgx too begins the next event at the right server
			w.awaitWrites(5)
		}
		failed := w.failed()
		t.Logf("| %s | %d | %d | %d | %d |", e.name, failed[0]-earlier[0], failed[1]-earlier[1], after[0]-before[0], after[1]-before[1])
		if after[0] != before[0] {
			t.Errorf("%s: the example has written to the deposed primary", e.name)
		}
	}
	if stopAll(t, w.running[0]); w.failed()[0] > 0 {
		t.Errorf("%d writes of the example have failed", w.failed()[0])
	}
}
