package compat

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// patience is how long a condition may take to come about. On a machine that is not busy each
// takes some seconds; but an operator's order that gossip does not bring to a member comes
// when members compare what they know, every 30 s.
const patience = 90 * time.Second

// fleet is one cluster of members of several builds, and what they call.
type fleet struct {
	t       *testing.T
	began   time.Time
	backend *backend
	members []*member
	key     string        // file of the operator's private key
	heard   chan struct{} // holds one if a member has said something
}

// newFleet starts so many members of each build. They live no longer than ctx.
func newFleet(ctx context.Context, t *testing.T, each int, builds []built) (*fleet, error) {
	t.Helper()
	f := &fleet{t: t, began: time.Now(), backend: newBackend(), heard: make(chan struct{}, 1)}
	t.Cleanup(f.backend.Close)
	key := (rand.Text() + rand.Text())[:32]
	f.key = filepath.Join(t.TempDir(), "operator.pem")
	if err := newOperator(f.key); err != nil {
		return f, err
	}
	var seeds []string
	for i := range each {
		for _, b := range builds {
			args := []string{
				"-cluster", "compat", "-keys", key, "-operator", f.key, "-rejoin", "5s",
				"-zone", string(rune('a' + i%2)), "-seeds", strings.Join(seeds, ","),
				"-url", f.backend.URL, "-services", strings.Join(services, ","), "-capacity", "1000",
				"-rate", "20", "-timeout", "500ms", "-deadline", "2s", "-limiter", "ours", "-limit", "10000", "-burst", "10000",
			}
			m, err := start(ctx, fmt.Sprintf("%s member %d", b.name, i+1), b, args, f.tell)
			if err != nil {
				return f, err
			}
			f.members = append(f.members, m)
			if i > 0 {
				continue
			}
			// The first of each build are whom the others join.
			if err := f.await("the first members listen", func(s sight) bool { return s.Addr != "" }); err != nil {
				return f, err
			}
			seeds = append(seeds, m.look().Addr)
		}
	}
	return f, nil
}

// newOperator writes the private key of an operator to a file.
func newOperator(file string) error {
	_, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600)
}

func (f *fleet) tell() {
	select {
	case f.heard <- struct{}{}:
	default:
	}
}

// await waits until a condition holds for all members at a time. It fails if that takes too
// long, and at once if members do not understand each other.
func (f *fleet) await(what string, condition func(s sight) bool) error {
	late := time.NewTimer(patience)
	defer late.Stop()
	long := time.NewTimer(15 * time.Second)
	defer long.Stop()
	for {
		var others []string
		for _, m := range f.members {
			if err := m.fault(); err != nil {
				return err
			}
			if !condition(m.look()) {
				others = append(others, m.name)
			}
		}
		if len(others) == 0 {
			f.t.Logf("%4.1f s: %s", time.Since(f.began).Seconds(), what)
			return nil
		}
		select {
		case <-f.heard:
		case <-long.C:
			f.t.Logf("%4.1f s: still waiting until %s; it is otherwise at %s", time.Since(f.began).Seconds(), what, strings.Join(others, ", "))
		case <-late.C:
			return &slowError{what, others, f.describe()}
		}
	}
}

// slowError says that a condition did not come about in time, which may be due to the machine.
type slowError struct {
	what   string
	others []string // members for which it does not hold
	sights string
}

func (e *slowError) Error() string {
	return fmt.Sprintf("after %v it is still not so that %s; it is otherwise at %s. What all have said last:\n%s", patience, e.what, strings.Join(e.others, ", "), e.sights)
}

func (f *fleet) describe() string {
	var b strings.Builder
	for _, m := range f.members {
		text, _ := json.Marshal(m.look())
		fmt.Fprintf(&b, "%s: %s\n", m.name, text)
	}
	return b.String()
}

// stop has all members leave, and returns what is wrong with how they ended.
func (f *fleet) stop() error {
	for _, m := range f.members {
		_ = m.Input.Close()
	}
	var errs []error
	late := time.After(patience)
	for _, m := range f.members {
		select {
		case <-m.Done:
			if m.Err != nil {
				errs = append(errs, fmt.Errorf("%s: %w\n%s", m.name, m.Err, strings.Join(m.Log(), "\n")))
			}
		case <-late:
			return errors.Join(append(errs, &slowError{"a member that was to leave has ended", []string{m.name}, ""})...)
		}
	}
	return errors.Join(errs...)
}
