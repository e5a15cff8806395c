package failoverhttp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// The tests in the files rules_*_test.go check one rule in each row, in virtual time and without sockets.

const (
	ms  = time.Millisecond
	sec = time.Second
)

var (
	errBroken  = errors.New("broken")
	errNoRoute = &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("no route")}
)

// rule is a named case of a specification.
type rule struct {
	name      string
	got, want any
}

// checkRules evaluates rules in virtual time. It compares the printed forms of the values.
func checkRules(t *testing.T, rules func(*testing.T) []rule) {
	t.Helper()
	virtualtime.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // Timers and drains end meanwhile.
		for _, r := range rules(t) {
			if got, want := fmt.Sprint(r.got), fmt.Sprint(r.want); got != want {
				t.Errorf("%s: got %q, want %q", r.name, got, want)
			}
		}
	})
}

// list makes one value of several results.
func list(values ...any) []any { return values }

// with returns v after the given changes.
func with[T any](v T, changes ...func(T)) T {
	for _, change := range changes {
		change(v)
	}
	return v
}

func timeOf(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func urlOf(text string) *url.URL {
	u, err := url.Parse(text)
	if err != nil {
		panic(err)
	}
	return u
}

// headerOf takes names and values in turn.
func headerOf(pairs ...string) http.Header {
	h := http.Header{}
	for i := 0; i < len(pairs); i += 2 {
		h.Add(pairs[i], pairs[i+1])
	}
	return h
}

func getOf(text string, header ...string) *http.Request {
	return &http.Request{Method: http.MethodGet, URL: urlOf(text), Header: headerOf(header...)}
}

func responseOf(code int, header ...string) *http.Response {
	return &http.Response{StatusCode: code, Header: headerOf(header...), Body: http.NoBody, ProtoMajor: 1}
}

func expiredContext() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), 0)
	cancel()
	return ctx
}

func cancelledContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func contextFor(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	t.Cleanup(cancel)
	return ctx
}

func closedAfter(d time.Duration) chan struct{} {
	c := make(chan struct{})
	if d == 0 {
		close(c)
	} else {
		time.AfterFunc(d, func() { close(c) })
	}
	return c
}

// sender is a RoundTripper that reveals nothing about itself.
type sender func(*http.Request) (*http.Response, error)

func (f sender) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func responding(code int, header ...string) sender {
	return func(*http.Request) (*http.Response, error) { return responseOf(code, header...), nil }
}

// journal collects what a group logs, and the errors that its breakers count.
type journal struct {
	mu      sync.Mutex
	log     strings.Builder
	counted []error
}

func (j *journal) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.log.Write(p)
}

func (j *journal) logged(text string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.log.String(), text)
}

func (j *journal) classify(err error) breaker.Outcome {
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.counted = append(j.counted, err)
	}
	return breaker.OutcomeDefault
}

func (j *journal) errors() []error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.counted
}

// configOf returns the settings of a group whose endpoints are named a, b and so on, in the order of preference.
func configOf(urls ...string) (failover.Config, *journal) {
	j := new(journal)
	c := failover.Config{Logger: slog.New(slog.NewTextHandler(j, nil))}
	c.Breaker.Classify = j.classify
	for i, u := range urls {
		c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: string(rune('a' + i)), URL: u, Priority: i})
	}
	return c, j
}

func groupWith(t *testing.T, service string, c failover.Config) *failover.Group {
	g, err := failover.New(service, c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	return g
}

func groupOf(t *testing.T, urls ...string) *failover.Group {
	c, _ := configOf(urls...)
	return groupWith(t, "svc", c)
}

func transportOf(t *testing.T, urls ...string) *Transport {
	return NewTransport(groupOf(t, urls...), responding(200))
}

// marksOf describes how the retry loop and the breaker see an error.
func marksOf(err error) string {
	if err == nil {
		return "success"
	}
	if attempts.NotSent(err) {
		return "unsent"
	}
	var words []string
	mark := reflect.ValueOf(attempts.MarkOf(err))
	for i := range mark.NumField() {
		if name := mark.Type().Field(i).Name; name != "Holder" && name != "HTTPStatus" && !mark.Field(i).IsZero() {
			words = append(words, name)
		}
	}
	if attempts.IsNeutral(err) {
		words = append(words, "neutral")
	}
	r := attempts.Classify(context.Background(), err, false, nil)
	switch {
	case attempts.RefusesRetries(err):
		words = append(words, "refused")
	case !r.Repeat:
		words = append(words, "final")
	case r.Pause > 0:
		words = append(words, "after "+r.Pause.String())
	}
	return strings.Join(words, " ")
}

// source is a body that counts how it is used. It returns its text, waits, and then ends with err.
type source struct {
	text   string
	delay  time.Duration
	err    error // nil means io.EOF
	read   atomic.Int64
	closes atomic.Int32
	once   sync.Once
	closed chan struct{}
}

func (s *source) init() { s.once.Do(func() { s.closed = make(chan struct{}) }) }

func (s *source) Read(p []byte) (int, error) {
	s.init()
	if rest := s.text[s.read.Load():]; rest != "" {
		n := copy(p, rest)
		s.read.Add(int64(n))
		return n, nil
	}
	if s.delay > 0 && await(s.closed, s.delay) {
		return 0, net.ErrClosed
	}
	if s.err != nil {
		return 0, s.err
	}
	return 0, io.EOF
}

func (s *source) Close() error {
	s.init()
	if s.closes.Add(1) == 1 {
		close(s.closed)
	}
	return nil
}

func contentOf(r io.Reader) []any {
	b, err := io.ReadAll(r)
	return list(string(b), err)
}
