//go:build unix

package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// nobody is the user ID of the servers if the tests run as root, because PostgreSQL refuses to.
const nobody = 65534

// program returns the path of a server's executable. In CI, a missing one fails the test.
func program(t testing.TB, name string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	if all, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(all) > 0 { // Debian's location
		return all[len(all)-1]
	}
	if os.Getenv("CI") != "" {
		t.Fatalf("there is no %s", name)
	}
	t.Skipf("there is no %s; it is in Debian's postgresql or redis-server", name)
	return ""
}

// folder makes a folder for a server.
func folder(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "databases-") // Only root can open the parent of t.TempDir.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if os.Geteuid() == 0 {
		if err := os.Chown(dir, nobody, nobody); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func command(t testing.TB, name string, args ...string) *exec.Cmd {
	cmd := exec.Command(program(t, name), args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{}
	if os.Geteuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return cmd
}

// server is a server on loopback.
type server struct {
	addr string
	cmd  *exec.Cmd
}

// start starts a server and waits until it accepts connections.
func start(t testing.TB, port int, name string, args ...string) *server {
	t.Helper()
	s := &server{net.JoinHostPort("127.0.0.1", strconv.Itoa(port)), command(t, name, args...)}
	var out bytes.Buffer
	s.cmd.Stdout, s.cmd.Stderr = &out, &out
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		s.signal(syscall.SIGCONT)
		_ = s.cmd.Process.Signal(syscall.SIGQUIT)
		_ = s.cmd.Wait()
		if t.Failed() {
			t.Logf("%s on %s said:\n%s", name, s.addr, &out)
		}
	})
	return s
}

// signal sends a signal to the server and its processes.
func (s *server) signal(sig syscall.Signal) {
	_ = s.cmd.Process.Signal(sig)
	all, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, file := range all {
		stat, err := os.ReadFile(file) // "PID (NAME) STATE PARENT ..."
		if err != nil {
			continue
		}
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(file))); err == nil && fields[1] == strconv.Itoa(s.cmd.Process.Pid) {
			_ = syscall.Kill(pid, sig)
		}
	}
}

// free returns an unused port.
func free(t testing.TB) int {
	t.Helper()
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().(*net.TCPAddr).Port
}

func startPostgres(t testing.TB) *server {
	t.Helper()
	dir := folder(t)
	if out, err := command(t, "initdb", "-D", dir+"/data", "-U", "app", "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C").CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	port := free(t)
	return start(t, port, "postgres", "-D", dir+"/data", "-p", strconv.Itoa(port), "-k", dir, "-c", "listen_addresses=127.0.0.1", "-c", "fsync=off")
}

func startRedis(t testing.TB) *server {
	t.Helper()
	return startRedisAt(t, free(t))
}

func startRedisAt(t testing.TB, port int) *server {
	t.Helper()
	return start(t, port, "redis-server", "--port", strconv.Itoa(port), "--bind", "127.0.0.1", "--dir", folder(t), "--save", "")
}

// eventually waits until f succeeds.
func eventually(t testing.TB, f func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		err := f(ctx)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatal(err)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// url returns the server's URL of the given form.
func (s *server) url(format string) string { return fmt.Sprintf(format, s.addr) }
