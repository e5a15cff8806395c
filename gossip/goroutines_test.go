package gossip

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"runtime/pprof"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestCloseWaitsForProbes lets members crash one after the other, so that probes of dead members
// are in progress. Close must wait for the probes of its own member, and for no others.
func TestCloseWaitsForProbes(t *testing.T) {
	nettest.OnLoopback(t, testCloseWaitsForProbes)
}

func testCloseWaitsForProbes(t testing.TB) {
	other := join(t, Config{Cluster: "another"})
	var members []*hooked
	var seeds []string
	for range 4 {
		m, err := tryJoin(t.Context(), Config{Seeds: seeds})
		if err != nil {
			t.Fatal(err)
		}
		members = append(members, m)
		seeds = []string{members[0].Addr()}
	}
	for _, m := range members {
		m.waitMembers(t, len(members))
	}
	last := members[len(members)-1]
	for _, m := range members[:len(members)-1] {
		if err := m.Close(); err != nil {
			t.Error(err)
		}
	}
	for began := time.Now(); !probing(t); {
		if time.Since(began) > waitTimeout {
			t.Fatal("the dead are not probed")
		}
		time.Sleep(50 * time.Millisecond)
	}
	if err := last.Close(); err != nil {
		t.Error(err)
	}
	if probing(t) {
		t.Error("a probe outlives Close")
	}
	if upstream.Resolve(other, "svc") == nil {
		t.Error("the other cluster was closed as well")
	}
}

// TestCloseNamesStuckGoroutines checks that what Close says about goroutines that do not end leads to
// them.
func TestCloseNamesStuckGoroutines(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		end := make(chan struct{})
		defer close(end)
		labelled("stuck", func() { go func() { <-end }() })
		err := awaitLabelled("stuck")
		if err == nil {
			t.Fatal("no error")
		}
		_, label, _ := strings.Cut(err.Error(), "under the label ")
		var profile bytes.Buffer
		if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
			t.Fatal(err)
		}
		if label == "" || !bytes.Contains(profile.Bytes(), []byte(label)) {
			t.Errorf("%v: the profile has no such label", err)
		}
	})
}

// TestProfilesAreCoalesced checks that requests which arrive during a collection share the next
// one. They cannot use the current one, which may be older than their member.
func TestProfilesAreCoalesced(t *testing.T) {
	var p profiler
	var collections byte
	var waiting []func() ([]byte, error)
	p.collect = func() ([]byte, error) {
		collections++
		if collections == 1 {
			waiting = append(waiting, p.request(), p.request(), p.request())
		}
		return []byte{collections}, nil
	}
	expect := func(result func() ([]byte, error), want byte) {
		if got, err := result(); err != nil || got[0] != want {
			t.Errorf("got profile %v and error %v, want profile %d", got, err, want)
		}
	}
	expect(p.take, 1)
	var all sync.WaitGroup
	for _, result := range waiting {
		all.Go(func() { expect(result, 2) })
	}
	all.Wait()
	expect(p.take, 3)
}

// starter is a log handler that starts a goroutine with the first line of memberlist, as one does that
// writes lines in the background or sends them over HTTP.
type starter struct {
	slog.Handler
	start func()
}

func (h starter) Handle(ctx context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "memberlist: ") {
		h.start()
	}
	return h.Handler.Handle(ctx, r)
}

// TestCloseLeavesGoroutinesOfTheLogger checks that Close does not wait for goroutines that the program's
// own logger has started while memberlist logged a line.
func TestCloseLeavesGoroutinesOfTheLogger(t *testing.T) {
	end, ended, started := make(chan struct{}), make(chan struct{}), make(chan struct{})
	start := sync.OnceFunc(func() {
		go func() {
			defer close(ended)
			<-end
		}()
		close(started)
	})
	m, err := tryJoin(t.Context(), Config{Logger: slog.New(starter{slog.NewTextHandler(io.Discard, nil), start})})
	if err != nil {
		t.Fatal(err)
	}
	stranger, err := net.Dial("tcp", m.Addr())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stranger.Write([]byte("GET / HTTP/1.1\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	<-started
	if err := m.Close(); err != nil {
		t.Error(err)
	}
	_ = stranger.Close()
	close(end)
	<-ended
}

// probing reports whether a probe is waiting for an ack.
func probing(t testing.TB) bool {
	var b bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&b, 1); err != nil {
		t.Fatal(err)
	}
	return bytes.Contains(b.Bytes(), []byte("memberlist.(*Memberlist).probeNode"))
}

// TestJoinLeavesLabels checks that Join keeps the profile labels that the program has set itself.
func TestJoinLeavesLabels(t *testing.T) {
	pprof.Do(t.Context(), pprof.Labels("theirs", "TestJoinLeavesLabels"), func(context.Context) {
		join(t, Config{})
		var profile bytes.Buffer
		if err := pprof.Lookup("goroutine").WriteTo(&profile, 1); err != nil {
			t.Fatal(err)
		}
		for goroutine := range bytes.SplitSeq(profile.Bytes(), []byte("\n\n")) {
			if bytes.Contains(goroutine, []byte("gossip.TestJoinLeavesLabels")) && !bytes.Contains(goroutine, []byte(`"theirs":"TestJoinLeavesLabels"`)) {
				t.Errorf("the labels are gone:\n%s", goroutine)
			}
		}
	})
}
