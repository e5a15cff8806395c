package compat

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
)

// writer is a process of testdata/writer.
type writer struct {
	in   io.Writer
	out  *bufio.Scanner
	addr string
}

func (w *writer) ask(line string) string {
	_, _ = fmt.Fprintln(w.in, line)
	w.out.Scan()
	return w.out.Text()
}

// writers is a fleet whose addresses have a login.
type writers struct {
	*testing.T
	name, url string // with LOGIN and HOST to be filled in
	key       ed25519.PrivateKey
	all       []*writer
}

func fill(form, login, host string) string {
	return strings.NewReplacer("LOGIN", login, "HOST", host).Replace(form)
}

// start adds a writer, and returns the file with its log.
func (f *writers) start(binary, program, login string) string {
	args := []string{program, "", hex.EncodeToString(f.key.Public().(ed25519.PublicKey))}
	if len(f.all) > 0 {
		args[1] = f.all[0].addr
	}
	for _, host := range []string{"db-a", "db-b"} {
		args = append(args, fill(f.name, login, host), fill(f.url, login, host))
	}
	cmd := exec.CommandContext(f.Context(), binary, args...)
	log, logErr := os.Create(filepath.Join(f.TempDir(), "log"))
	cmd.Stderr = log
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(logErr, inErr, outErr, cmd.Start(), log.Close()); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { _ = cmd.Wait() })
	w := &writer{in: in, out: bufio.NewScanner(out)}
	w.out.Scan()
	w.addr = w.out.Text()
	f.all = append(f.all, w)
	return log.Name()
}

// await lets some writers write while a database is down, until each has the wanted result.
func (f *writers) await(some []*writer, down, want string) {
	f.Helper()
	clustertest.Poll(f, want, func() bool {
		agree := true
		for _, w := range some {
			if w.ask(down) != want {
				agree = false
			}
		}
		return agree
	})
}

// prefer places an override with the name that the release has for a database.
func (f *writers) prefer(login, host string) {
	signed, err := gossip.SignOverride(f.key, "logins", gossip.Override{
		Kind: gossip.Prefer, Service: "orders", Endpoint: fill(cmp.Or(f.name, f.url), login, host),
		Author: "operator", Reason: "failback", Issued: time.Now(), Expires: time.Now().Add(time.Hour),
	})
	if err != nil {
		f.Fatal(err)
	}
	f.all[0].ask("override " + hex.EncodeToString(signed))
}

func buildWriter(t *testing.T, tree string) string {
	binary := filepath.Join(t.TempDir(), "writer")
	cmd := exec.CommandContext(t.Context(), "go", "build", "-o", binary, absolute(t, "testdata/writer/main.go"))
	cmd.Dir = tree
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return binary
}

func TestReleasesWithLoginsMakeOneChoice(t *testing.T) {
	if testing.Short() {
		t.Skip("builds two programs and takes a minute")
	}
	released, present := buildWriter(t, unpackReleased(t)), buildWriter(t, absolute(t, "../.."))
	const login, dsn = "s3cret4f09c1d27be35a86", "app:LOGIN@tcp(HOST.test:3306)/shop"
	const switched = "db-b, deposed db-a"
	for kind, form := range map[string]struct{ name, url string }{
		"MySQL": {"", dsn}, "named": {"HOST", dsn}, "only a name": {dsn, ""},
		"query": {"", "postgres://HOST.test/shop?password=LOGIN"}, "path": {"", "https://HOST.test/v3/LOGIN"},
	} {
		for decider, first := range map[string]int{"the release decides": 0, "the checkout decides": 2} {
			t.Run(kind+", "+decider, func(t *testing.T) {
				t.Parallel()
				f := &writers{T: t, name: form.name, url: form.url, key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
				f.start(released, "shop", login)
				f.start(released, "shop", login)
				logs := []string{f.start(present, "shop", login), f.start(present, "shop", login)}
				f.await(f.all, "", "db-a")
				f.await(f.all[first:first+2], "db-a", switched)
				f.await(f.all, "", switched)
				if form.url != "" {
					f.start(released, "shop", login)
					logs = append(logs, f.start(present, "shop", login+"1"), f.start(present, "billing", login+"2"))
					f.await(f.all, "", switched)
				}
				f.prefer(login, "db-a")
				f.await(f.all, "", "db-a, deposed db-b")
				for _, file := range logs {
					if text, err := os.ReadFile(file); err != nil || bytes.Contains(text, []byte("s3cret")) {
						t.Errorf("%v; the log is:\n%s", err, text)
					}
				}
			})
		}
	}
}
