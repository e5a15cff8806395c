package gossip

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestMain checks that no goroutine is left when all tests have ended. It allows some time for
// memberlist's probes of peers that do not respond, because each of them waits until it times out.
func TestMain(m *testing.M) {
	flag.Parse()
	_ = flag.Set("test.parallel", "64") // parallel tests wait for members, and use little CPU
	testenv.ReduceGC()
	goleak.VerifyTestMain(m)
}

const waitTimeout = time.Minute

// opened is a Cluster whose internals a test can see. Its exported methods are those of the
// Cluster, since that is embedded less deeply.
type opened struct {
	*Cluster
	insides
}

type insides struct{ *cluster }

// joinOpen is Join, without Hooks.Joined.
func joinOpen(ctx context.Context, c Config) (*opened, error) {
	cl, err := joinCluster(ctx, c)
	if err != nil {
		return nil, err
	}
	return &opened{&Cluster{cl}, insides{cl}}, nil
}

// hooked is a member under test, with its log and a signal from its hooks.
type hooked struct {
	*opened
	log *lines

	mu    sync.Mutex
	news  chan struct{} // closed when a hook is next called
	modes []Mode
	count int
}

// join starts a member on loopback, and closes it at the end of the test.
func join(t testing.TB, c Config) *hooked {
	t.Helper()
	m, err := tryJoin(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	})
	return m
}

func tryJoin(ctx context.Context, c Config) (*hooked, error) {
	m := &hooked{log: &lines{}, news: make(chan struct{})}
	c.Cluster = cmp.Or(c.Cluster, "test")
	c.Bind = cmp.Or(c.Bind, "127.0.0.1:0")
	if c.Logger == nil {
		c.Logger = slog.New(slog.NewTextHandler(m.log, nil))
	}
	c.Hooks = Hooks{
		ModeChange: func(from, to Mode, reason string) {
			m.tell(func() { m.modes = append(m.modes, to) })
		},
		MembersChanged: func(n int) {
			m.tell(func() { m.count = n })
		},
	}
	var err error
	m.opened, err = joinOpen(ctx, c)
	return m, err
}

func (m *hooked) tell(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	close(m.news)
	m.news = make(chan struct{})
}

// wait waits until a condition is true. It checks whenever a hook is called.
func (m *hooked) wait(t testing.TB, what string, ok func() bool) {
	t.Helper()
	deadline := time.NewTimer(waitTimeout)
	defer deadline.Stop()
	for {
		m.mu.Lock()
		news := m.news
		m.mu.Unlock()
		if ok() {
			return
		}
		select {
		case <-news:
		case <-deadline.C:
			t.Fatalf("waited in vain for %s; health %+v\n%s", what, diagnostics.Of(m).Health(), m.log)
		}
	}
}

func (m *hooked) waitMembers(t testing.TB, n int) {
	t.Helper()
	m.wait(t, "members", func() bool { return len(m.Members()) == n })
}

func (m *hooked) waitMode(t testing.TB, mode Mode) {
	t.Helper()
	m.wait(t, mode.String(), func() bool { return m.Health().Mode == mode })
}

// lines is a log that can be read while it is written.
type lines struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *lines) count(part string) (n int) {
	for line := range strings.Lines(l.String()) {
		if strings.Contains(line, part) {
			n++
		}
	}
	return n
}
