package gossip

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/replay"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// taped is the number of members in the recorded run, and tapedTimeout how long each lets an
// attempt take.
const (
	taped        = 12
	tapedTimeout = 250 * time.Millisecond
)

// stalling is a server that responds at once, unless it is stalled.
type stalling struct {
	*httptest.Server
	stalled atomic.Bool
}

func newStalling(t *testing.T) *stalling {
	s := &stalling{}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.stalled.Load() {
			<-r.Context().Done()
		}
	}))
	s.Client().Transport.(*http.Transport).MaxIdleConnsPerHost = 4 * taped
	t.Cleanup(s.Close)
	return s
}

func (s *stalling) get(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := s.Client().Do(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// load calls the server through a breaker until ctx ends, 20 times a second, without waiting for
// earlier calls to end.
func (s *stalling) load(ctx context.Context, b *breaker.Breaker) {
	var calls sync.WaitGroup
	defer calls.Wait()
	due := time.NewTicker(50 * time.Millisecond)
	defer due.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-due.C:
		}
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, tapedTimeout)
			defer cancel()
			_ = b.Do(ctx, s.get) // the breaker records how it ended
		})
	}
}

// record runs members on loopback. Their server stalls until the cluster throttles it at all of
// them, and then works until they admit all calls again. record returns what their nodes received
// and sent.
func record(t *testing.T) []*replay.Tape {
	srv := newStalling(t)
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	var seeds []string
	var members []*hooked
	var tapes []*replay.Tape
	var breakers []*breaker.Breaker
	for range taped {
		tape := &replay.Tape{}
		m := join(t, Config{Seeds: seeds, RequireSeeds: seeds != nil, JoinTimeout: waitTimeout, listener: tape})
		if seeds == nil {
			seeds = []string{m.Addr()}
		}
		members, tapes = append(members, m), append(tapes, tape)
		breakers = append(breakers, breaker.New("eu", breaker.Config{
			Service: "payments", Cluster: m.Cluster, AttemptTimeout: tapedTimeout,
			ConsecutiveFailures: -1, MinRequests: -1, // so that only the cluster decides
		}))
	}
	members[0].waitMembers(t, taped)
	for _, m := range members[1:] {
		// The seed's full list contains all members, while the message that one has arrived can be
		// lost.
		if _, err := m.ml.Load().Join(seeds); err != nil {
			t.Fatal(err)
		}
		m.waitMembers(t, taped)
	}
	for i := range members {
		running.Go(func() { srv.load(ctx, breakers[i]) })
	}
	advice := func(i int) *model.Advice { return upstream.Resolve(members[i], "payments").Endpoint("eu").Advice() }
	all := func(ok func(i int) bool) func() bool {
		return func() bool {
			for i := range members {
				if !ok(i) {
					return false
				}
			}
			return true
		}
	}
	began := time.Now()
	clustertest.Poll(t, "verdicts that all is well", all(func(i int) bool { return advice(i).Coordinated() && !advice(i).InForce() }))
	srv.stalled.Store(true)
	// The breakers' status is no use here: a member's own concurrency limit throttles the endpoint
	// before any aggregator has enough evidence.
	clustertest.Poll(t, "verdicts that dim", all(func(i int) bool { return advice(i).Coordinated() && advice(i).AdmitRatio < model.AdmitAll }))
	dimmed := time.Since(began)
	srv.stalled.Store(false)
	clustertest.Poll(t, "all members to recover", all(func(i int) bool {
		return advice(i).AdmitRatio == model.AdmitAll && breakers[i].Status().AdmitRatio == 1
	}))
	t.Logf("all dimmed after %v and back after %v", dimmed, time.Since(began))

	stop()
	running.Wait()
	for i, err := range closeAll(members) {
		if err != nil {
			t.Errorf("member %d: %v", i, err)
		}
	}
	return tapes
}

// closeAll closes all members, which ends the recording.
func closeAll(members []*hooked) []error {
	errs := make([]error, len(members))
	var closing sync.WaitGroup
	for i, m := range members {
		closing.Go(func() { errs[i] = m.Close() })
	}
	closing.Wait()
	return errs
}

// said counts what a member decided as an aggregator, and what it followed.
type said struct{ dimmed, raised, followed, eased int }

func hear(t *testing.T, tape *replay.Tape) (n said) {
	t.Helper()
	verdict, advised := model.AdmitAll, model.AdmitAll
	count := func(now model.Ratio, was *model.Ratio, restricts, rises *int) {
		if now < model.AdmitAll {
			*restricts++
		}
		if now > *was {
			*rises++
		}
		*was = now
	}
	for _, c := range tape.Calls {
		for _, x := range c.Casts {
			m, err := wire.Decode(x.Data)
			if err != nil {
				t.Fatalf("%s cast %v", tape.Name, err)
			}
			if m.Verdicts.Origin.Member != tape.Name {
				continue // another member's verdict, passed on
			}
			for _, row := range m.Verdicts.Rows {
				count(row.AdmitRatio, &verdict, &n.dimmed, &n.raised)
			}
		}
		for _, a := range c.Advice {
			count(a.AdmitRatio, &advised, &n.followed, &n.eased)
		}
	}
	return n
}

// TestLiveRunReplays checks that live members run the same core as simulated ones: a fresh node
// that gets the same input as a live one makes the same decisions.
func TestLiveRunReplays(t *testing.T) {
	testenv.SlowOnly(t, "a dozen members on sockets take some seconds")
	stewards := 0
	var one *replay.Tape // the tape of an aggregator
	for _, tape := range record(t) {
		var file bytes.Buffer
		if err := tape.Write(&file); err != nil {
			t.Fatal(err)
		}
		size := file.Len()
		read, err := replay.Read(&file)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		if err := read.Replay(); err != nil {
			t.Error(err)
		}
		n := hear(t, read)
		t.Logf("%s: %d calls, %d bytes, replayed in %v: %+v", tape.Name, len(read.Calls), size, time.Since(began), n)
		if read.Lost > 0 || len(read.Calls) != len(tape.Calls) || n.followed == 0 || n.eased == 0 {
			t.Errorf("%s: the tape is not of a member that dimmed and came back: %d calls lost, %+v", tape.Name, read.Lost, n)
		}
		if n.dimmed > 0 && n.raised > 0 {
			stewards++
			one = read
		}
	}
	if stewards < 2 {
		t.Fatalf("%d stewards dimmed and came back", stewards)
	}
	forge(t, one)
}

// forge alters one thing on the tape at a time, and checks that Replay notices each change.
func forge(t *testing.T, tape *replay.Tape) {
	last := func(what string, is func(*replay.Call) bool) *replay.Call {
		for i := range slices.Backward(tape.Calls) {
			if is(&tape.Calls[i]) {
				return &tape.Calls[i]
			}
		}
		t.Fatalf("there is no %s on the tape", what)
		return nil
	}
	report := last("report", func(c *replay.Call) bool {
		return len(c.Samples) > 0 && slices.ContainsFunc(c.Sends, func(s member.Send) bool { return wire.Kind(s.Data[0]) == wire.KindReport })
	})
	counted, sent := &report.Samples[0].Endpoints[0].Totals.OK, report.Sends[0].Data
	cast := last("cast", func(c *replay.Call) bool { return len(c.Casts) > 0 }).Casts[0].Data
	heeded := last("heeded message", func(c *replay.Call) bool { return len(c.Data) > 0 && len(c.Advice) > 0 }).Data
	advice := last("restriction", func(c *replay.Call) bool { return len(c.Advice) > 0 && c.Advice[0].InForce() }).Advice
	decision := last("decision", func(c *replay.Call) bool { return len(c.Decisions) > 0 }).Decisions
	for what, flip := range map[string]func(){
		"a counter":       func() { *counted ^= 1 },
		"a byte heard":    func() { heeded[0] ^= 1 },
		"a byte sent":     func() { sent[len(sent)-1] ^= 1 },
		"a byte cast":     func() { cast[len(cast)-1] ^= 1 },
		"a phi to follow": func() { advice[0].AdmitRatio ^= 1 },
		"a phi decided":   func() { decision[0].Is.AdmitRatio ^= 1 },
	} {
		flip()
		if err := tape.Replay(); err == nil || !strings.Contains(err.Error(), "on the tape: ") {
			t.Errorf("%s was altered; replay says %v", what, err)
		}
		flip()
	}
	if err := tape.Replay(); err != nil {
		t.Errorf("unaltered again, and yet: %v", err)
	}
}
