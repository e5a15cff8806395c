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

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// conditionTimeout limits the wait for a condition. Most take a few seconds, but a member that
// misses the gossip about an override gets it only from the full state exchange every 30 s.
const conditionTimeout = 90 * time.Second

// fleet is one cluster with members of several versions, and their backend.
type fleet struct {
	t       *testing.T
	began   time.Time
	backend testbed.Backend
	members []*member
	key     string        // file of the operator's private key
	heard   chan struct{} // signals a new status
}

// newFleet starts each members of every version. They are killed when ctx ends.
func newFleet(ctx context.Context, t *testing.T, each int, builds []built) (*fleet, error) {
	t.Helper()
	f := &fleet{t: t, began: time.Now(), heard: make(chan struct{}, 1)}
	server := &testbed.Server{Handler: f.backend.Handle, NoBody: true}
	if err := server.Start(ctx); err != nil {
		return f, err
	}
	t.Cleanup(server.Close)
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
				"-url", server.URL(), "-services", strings.Join(services, ","), "-capacity", "1000",
				"-rate", "20", "-timeout", "500ms", "-deadline", "2s", "-limit", "10000", "-burst", "10000",
			}
			m, err := start(ctx, fmt.Sprintf("%s member %d", b.name, i+1), b, args, f.notify)
			if err != nil {
				return f, err
			}
			f.members = append(f.members, m)
			if i > 0 {
				continue
			}
			// The first member of each version is a seed.
			if err := f.await("the first members listen", func(s sight) bool { return s.Addr != "" }); err != nil {
				return f, err
			}
			seeds = append(seeds, m.latest().Addr)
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

func (f *fleet) notify() {
	select {
	case f.heard <- struct{}{}:
	default:
	}
}

// await waits until a condition holds for all members at once. It fails after conditionTimeout, or
// immediately if a member cannot decode another's messages.
func (f *fleet) await(what string, condition func(s sight) bool) error {
	late := time.NewTimer(conditionTimeout)
	defer late.Stop()
	long := time.NewTimer(15 * time.Second)
	defer long.Stop()
	for {
		var others []string
		for _, m := range f.members {
			if err := m.fault(); err != nil {
				return err
			}
			if !condition(m.latest()) {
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
			f.t.Logf("%4.1f s: still waiting until %s, at %s", time.Since(f.began).Seconds(), what, strings.Join(others, ", "))
		case <-late.C:
			return &slowError{what, others, f.describe()}
		}
	}
}

// slowError reports that a condition timed out, which a busy machine may have caused.
type slowError struct {
	what   string
	others []string // members for which it does not hold
	sights string
}

func (e *slowError) Error() string {
	return fmt.Sprintf("after %v it is still not true that %s, at %s. The latest statuses:\n%s", conditionTimeout, e.what, strings.Join(e.others, ", "), e.sights)
}

func (f *fleet) describe() string {
	var b strings.Builder
	for _, m := range f.members {
		text, _ := json.Marshal(m.latest())
		fmt.Fprintf(&b, "%s: %s\n", m.name, text)
	}
	return b.String()
}

// stop makes all members leave, and returns the errors with which they exited.
func (f *fleet) stop() error {
	for _, m := range f.members {
		_ = m.Input.Close()
	}
	var errs []error
	late := time.After(conditionTimeout)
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
