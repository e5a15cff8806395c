//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
)

const startTimeout = time.Minute // for a store or an application

// A store is the Redis and PostgreSQL servers of one client. They last for all trials.
type store struct {
	tools                  tools
	dir                    string
	servers                []*program.Process
	cacheAddr, databaseURL string
	cache                  *redis.Client
	database               *pgx.Conn
}

func startStore(ctx context.Context, t tools) (_ *store, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	dir, err := os.MkdirTemp("", "tiers-")
	if err != nil {
		return nil, err
	}
	s := &store{tools: t, dir: dir}
	defer func() {
		if err != nil {
			s.close()
		}
	}()
	if t.user != nil {
		if err := os.Chown(dir, int(t.user.Uid), int(t.user.Gid)); err != nil {
			return nil, err
		}
	}
	if err := s.startDatabase(ctx); err != nil {
		return nil, err
	}
	return s, s.startCache(ctx)
}

func (s *store) startDatabase(ctx context.Context) error {
	initdb := s.command(ctx, syscall.SIGKILL, s.tools.initdb,
		"-D", "data", "-U", "app", "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C")
	if out, err := initdb.CombinedOutput(); err != nil {
		return fmt.Errorf("initdb: %w\n%s", err, out)
	}
	port, err := freePort(ctx)
	if err != nil {
		return err
	}
	s.databaseURL = "postgres://app@127.0.0.1:" + port + "/postgres?sslmode=disable"
	// On SIGQUIT the main process, which is never stopped, ends its backends, even stopped ones.
	cmd := s.command(ctx, syscall.SIGQUIT, s.tools.postgres, "-D", "data", "-h", "127.0.0.1", "-p", port,
		"-k", "", "-c", "fsync=off", "-c", "autovacuum=off", "-c", "max_parallel_workers=0")
	err = s.startServer(ctx, cmd, func() (err error) {
		s.database, err = pgx.Connect(ctx, s.databaseURL)
		return err
	})
	if err != nil {
		return err
	}
	_, err = s.database.Exec(ctx, schema)
	return err
}

func (s *store) startCache(ctx context.Context) error {
	port, err := freePort(ctx)
	if err != nil {
		return err
	}
	s.cacheAddr = "127.0.0.1:" + port
	s.cache = connectCache(s.cacheAddr)
	cmd := s.command(ctx, syscall.SIGKILL, s.tools.redis,
		"--bind", "127.0.0.1", "--port", port, "--save", "", "--logfile", os.DevNull)
	return s.startServer(ctx, cmd, func() error { return s.cache.Ping(ctx).Err() })
}

// command returns a command that gets the signal exit when the store closes or the harness dies.
func (s *store) command(ctx context.Context, exit syscall.Signal, path string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(context.WithoutCancel(ctx), path, args...)
	cmd.Dir = s.dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: s.tools.user, Pdeathsig: exit, Setsid: true}
	return cmd
}

// startServer starts cmd and waits until connect succeeds.
func (s *store) startServer(ctx context.Context, cmd *exec.Cmd, connect func() error) error {
	p, err := program.Start(cmd, cmd.Start, "", func(any) {})
	if err != nil {
		return err
	}
	s.servers = append(s.servers, p)
	for sleep(ctx, 30*time.Millisecond) && p.Alive() {
		if err = connect(); err == nil {
			return nil
		}
	}
	return errors.Join(fmt.Errorf("%s did not start: %s", cmd.Path, strings.Join(p.Log(), "\n")), err, ctx.Err())
}

func freePort(ctx context.Context) (string, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", anyPort)
	if err != nil {
		return "", err
	}
	_, port, err := net.SplitHostPort(listener.Addr().String())
	return port, errors.Join(err, listener.Close())
}

// reset fills the cache and deletes all bookings.
func (s *store) reset(ctx context.Context) error {
	values := map[string]any{}
	for key := range int64(keyCount) {
		values[cacheKey(key)] = 0
	}
	_, err := s.database.Exec(ctx, "TRUNCATE bookings")
	return errors.Join(err, s.cache.MSet(ctx, values).Err())
}

// bookings returns how often each key has been written.
func (s *store) bookings(ctx context.Context) (map[int64]int, error) {
	var keys []int64
	err := s.database.QueryRow(ctx, "SELECT array_agg(key) FROM bookings").Scan(&keys)
	counts := map[int64]int{}
	for _, key := range keys {
		counts[key]++
	}
	return counts, err
}

func (s *store) close() {
	if s.cache != nil {
		_ = s.cache.Close()
	}
	if s.database != nil {
		_ = s.database.Close(context.Background())
	}
	for _, p := range s.servers {
		p.Signal(p.Cmd.SysProcAttr.Pdeathsig)
		<-p.Done
	}
	_ = os.RemoveAll(s.dir)
}
