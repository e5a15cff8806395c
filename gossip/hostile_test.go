package gossip

import (
	"bytes"
	"compress/lzw"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// bench is a member without a running driver: the test plays the driver.
func bench(t testing.TB, peers ...string) *driver {
	t.Helper()
	c, _, err := start(t.Context(), Config{Cluster: "test", Bind: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler)}.withDefaults())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.shutdown(); err != nil {
			t.Error(err)
		}
	})
	for i, name := range peers {
		c.roster.NotifyJoin(&memberlist.Node{Name: name, Addr: net.IPv4(127, 0, 0, 1).To4(), Port: uint16(9 + i)})
	}
	d := newDriver(c, 1)
	d.updateMembers(clock.Now())
	return d
}

// feed gives messages to the member as memberlist does, without waiting.
func (d *driver) feed(msgs ...[]byte) {
	for _, m := range msgs {
		d.c.delegate.NotifyMsg(m)
		if len(d.c.delegate.inbox) > 0 {
			d.deliver(<-d.c.delegate.inbox)
		}
	}
}

// forger makes bad messages out of valid ones.
type forger struct {
	rng   *rand.Rand
	valid [][]byte
	sent  [][]byte // earlier messages, to replay
	buf   []byte
}

// verdictsBy encodes verdicts for members that run the default program.
func verdictsBy(t testing.TB, member string, seq uint64, rows ...wire.VerdictRow) []byte {
	t.Helper()
	for i := range rows {
		rows[i].Program = wire.ProgramOf(defaultProgram())
	}
	b, err := wire.AppendVerdicts(nil, &wire.Verdicts{Origin: wire.Origin{Member: member, Incarnation: 1, Seq: seq}, Rows: rows})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func reportBy(t testing.TB, member string, seq uint64, rows ...wire.ReportRow) []byte {
	t.Helper()
	b, err := wire.AppendReport(nil, &wire.Report{Origin: wire.Origin{Member: member, Incarnation: 1, Seq: seq}, Rows: rows})
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func lies(t testing.TB, member string, seq uint64) [][]byte {
	dim := wire.VerdictRow{Service: "payments", Endpoint: "eu", AdmitRatio: 100, Mode: inspect.RetryNone, State: wire.Throttled, SlowFrom: time.Second, Demand: 1 << 40}
	other := dim
	other.Service, other.Endpoint = "elsewhere", "us"
	bad := wire.ReportRow{Service: "payments", Health: 255, Sample: model.Sample{
		Endpoint: "eu", AdmitRatio: model.AdmitAll, Timeout: time.Second,
		Totals: model.Totals{Demand: 1 << 50, FailSlow: 1 << 50}, TaggedSent: 1 << 50,
	}}
	worse := bad
	worse.Service, worse.Endpoint = "elsewhere", "us"
	ask, err := wire.AppendEcho(nil, &wire.Echo{Member: member, Nonce: seq}, 0)
	if err != nil {
		t.Fatal(err)
	}
	unasked, err := wire.AppendEcho(nil, &wire.Echo{Response: true, Member: member, Nonce: seq}, 0)
	if err != nil {
		t.Fatal(err)
	}
	return [][]byte{
		ask, unasked,
		verdictsBy(t, member, seq, dim),
		verdictsBy(t, member, seq+1, dim, other),
		reportBy(t, member, seq+2, bad),
		reportBy(t, member, seq+3, bad, worse),
		reportBy(t, member, seq+4),
	}
}

// next returns a message. Most are damaged, some are valid.
func (f *forger) next() []byte {
	b := append(f.buf[:0], f.valid[f.rng.IntN(len(f.valid))]...)
	switch f.rng.IntN(10) {
	case 0: // unchanged
	case 1: // truncated
		b = b[:f.rng.IntN(len(b)+1)]
	case 2: // too long
		for n := wire.MaxMessage + 1 + f.rng.IntN(200); len(b) < n; {
			b = append(b, byte(f.rng.Uint32()))
		}
	case 3: // from the future
		b[1] = wire.Version + 1 + byte(f.rng.IntN(200))
	case 4: // replayed
		if len(f.sent) > 0 {
			b = append(b[:0], f.sent[f.rng.IntN(len(f.sent))]...)
		}
	case 5: // random bytes
		b = b[:f.rng.IntN(len(b)+1)]
		for i := range b {
			b[i] = byte(f.rng.Uint32())
		}
	case 6: // random bytes inserted in the middle
		at := f.rng.IntN(len(b))
		b = slices.Insert(b, at, byte(f.rng.Uint32()))
	default: // a few bits flipped
		for range 1 + f.rng.IntN(4) {
			b[f.rng.IntN(len(b))] ^= 1 << f.rng.IntN(8)
		}
	}
	if len(f.sent) < 1000 {
		f.sent = append(f.sent, slices.Clone(b))
	}
	f.buf = b
	return b
}

// tally counts what must become of the messages. It works this out without the node.
type tally struct {
	checks                    uint64 // results of health checks and echoes, which do not go to the node
	oversized, stranger, rows uint64
	orders                    uint64 // messages that claim to be overrides
	malformed                 [wire.NumErrorKinds]uint64
}

func (y *tally) add(b []byte, members map[string]bool, self string) {
	if len(b) > wire.MaxMessage {
		y.oversized++
		return
	}
	if _, ok := wire.Override(b); ok {
		y.orders++
		return
	}
	if _, ok := wire.DecodeHealthChecks(b); ok {
		y.checks++
		return
	}
	if _, ok := wire.DecodeEcho(b); ok {
		y.checks++
		return
	}
	m, err := wire.Decode(b)
	var e *wire.Error
	switch {
	case errors.As(err, &e):
		y.malformed[e.Kind]++
	case m.Kind == wire.KindReport && !members[m.Report.Origin.Member], m.Kind == wire.KindVerdicts && !members[m.Verdicts.Origin.Member]:
		y.stranger++
	case m.Kind == wire.KindReport && m.Report.Origin.Member == self, m.Kind == wire.KindVerdicts && m.Verdicts.Origin.Member == self:
		y.rows++ // the whole message is refused
	case m.Kind == wire.KindReport:
		y.rows += uint64(len(m.Report.Rows))
	default:
		y.rows += uint64(len(m.Verdicts.Rows))
	}
}

// TestHostileMessages has one member and some unknown senders send false reports and random bytes.
// The advice about a healthy endpoint must not change, each message must be counted exactly once by
// its outcome, and memory must not grow.
func TestHostileMessages(t *testing.T) {
	n := 1_000_000
	if !testenv.Slow() || testenv.RaceDetector {
		n = 100_000
	}
	const liar, honest = "the-liar", "an-honest-member"
	d := bench(t, liar, honest)
	self := d.c.name
	svc := upstream.Resolve(&Cluster{d.c}, "payments")
	ep := svc.Endpoint("eu")
	well := wire.VerdictRow{Service: "payments", Endpoint: "eu", AdmitRatio: model.AdmitAll}
	last := clock.Now()
	rows := func() (n uint64) { // rows that were used or dropped one by one
		s := d.node.Stats()
		for k, dropped := range s.Dropped {
			if member.Drop(k) != member.DropUnknownSender {
				n += dropped
			}
		}
		return n + s.Verdicts + s.Repeated + s.Reports
	}
	own := uint64(0) // rows in this member's own reports
	tickNow := func() {
		for range 10 {
			call(ep, true)
		}
		last = clock.Now()
		before := rows()
		d.tick(last)
		own += rows() - before
	}
	var want tally
	fed := uint64(0)
	members := map[string]bool{liar: true, honest: true, self: true}
	feed := func(b []byte) {
		fed++
		want.add(b, members, self)
		d.feed(b)
	}
	tickNow()
	feed(verdictsBy(t, honest, 1, well))
	tickNow()
	if adv := ep.Advice(); adv.FreshVerdicts != 2 || adv.InForce() {
		t.Fatalf("advice before %+v", adv)
	}
	was := *ep.Advice()

	seed := random.Uint64()
	t.Logf("seed %d", seed)
	f := &forger{
		rng:   rand.New(rand.NewPCG(seed, 0)),
		valid: slices.Concat(orderedBy(t, liar), lies(t, liar, 100), lies(t, "a-stranger", 100), lies(t, self, 1<<50)),
		sent:  [][]byte{verdictsBy(t, honest, 1, well)}, // only replayed: if it were altered, there would be a second liar
	}
	heap := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	var halfway uint64
	began := time.Now()
	for i := range n {
		feed(f.next())
		if i%100 == 0 && clock.Now()-last >= tick {
			feed(verdictsBy(t, honest, fed, well))
			tickNow()
		}
		if i == n/2 {
			halfway = heap()
		}
	}
	t.Logf("%d messages in %v", n, time.Since(began))
	if end := heap(); end > halfway+8<<20 {
		t.Errorf("the heap grew from %d to %d bytes", halfway, end)
	}
	if adv := *ep.Advice(); adv.AdmitRatio != was.AdmitRatio || adv.Mode != was.Mode || adv.Source != was.Source || adv.Tag != was.Tag || adv.Generation != was.Generation {
		t.Errorf("advice was %+v, is %+v", was, adv)
	}
	s := d.node.Stats()
	if s.Malformed != want.malformed {
		t.Errorf("malformed %v, want %v", s.Malformed, want.malformed)
	}
	for k, n := range s.Malformed {
		if kind := wire.ErrorKind(k); n == 0 && kind != wire.TooLarge && kind != wire.TooManyRows {
			t.Errorf("no message was %v", wire.ErrorKind(k))
		}
	}
	if s.Dropped[member.DropUnknownSender] != want.stranger {
		t.Errorf("%d strangers, want %d", s.Dropped[member.DropUnknownSender], want.stranger)
	}
	d.watcher.observe(clock.Now(), &d.driverState)
	h := d.c.Health()
	if h.Received != fed || h.Dropped[dropOversized] != want.oversized || h.Dropped[dropOverflow] != 0 {
		t.Errorf("received %d, oversized %d, overflow %d", h.Received, h.Dropped[dropOversized], h.Dropped[dropOverflow])
	}
	refused := uint64(0)
	for _, n := range h.OverridesRefused {
		refused += n
	}
	if refused != want.orders || h.Overrides != 0 {
		t.Errorf("%d overrides were refused, want %d; %d are in force", refused, want.orders, h.Overrides)
	}
	if s.Received != fed-want.oversized-want.orders-want.checks {
		t.Errorf("the node received %d", s.Received)
	}
	if got := rows() - own; got != want.rows {
		t.Errorf("%d rows were heeded or dropped, want %d", got, want.rows)
	}
}

// TestOwnReportsGetThrough checks that names invented by others do not crowd out this member's own
// services, and that forged reports in this member's name do not outrank its real ones.
func TestOwnReportsGetThrough(t *testing.T) {
	const liar = "the-liar"
	d := bench(t, liar)
	row := wire.ReportRow{Service: "payments", Sample: model.Sample{Endpoint: "eu"}}
	d.feed(reportBy(t, d.c.name, 1<<60, row))
	for i := range member.MaxKnown + 100 {
		d.feed(verdictsBy(t, liar, uint64(i+1), wire.VerdictRow{Service: fmt.Sprint("made-up-", i), Endpoint: "eu"}))
	}
	before := d.node.Stats()
	if before.Dropped[member.DropFull] == 0 {
		t.Error("no limit of names")
	}
	for i := range member.MaxUsed {
		call(upstream.Resolve(&Cluster{d.c}, fmt.Sprint("own-", i)).Endpoint("eu"), true)
	}
	d.tick(clock.Now())
	if got := d.node.Stats().Reports - before.Reports; got != member.MaxUsed { // with two members, each is an aggregator of every service
		t.Errorf("%d of %d own reports were heard", got, member.MaxUsed)
	}
}

// TestHostileDatagrams sends datagrams of all kinds to the member's port, with and without the
// cluster's name, encrypted or not. They must not change the list of members.
func TestHostileDatagrams(t *testing.T) {
	nettest.OnLoopback(t, testHostileDatagrams)
}

func testHostileDatagrams(t testing.TB) {
	for _, keys := range [][][]byte{nil, {slices.Repeat([]byte("k"), 32)}} {
		a := join(t, Config{Keys: keys})
		b := join(t, Config{Keys: keys, Seeds: []string{a.Addr()}, RequireSeeds: true})
		a.waitMembers(t, 2)
		b.waitMembers(t, 2)
		conn, err := nettest.DialUDP(t, a.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		seed := random.Uint64()
		t.Logf("seed %d", seed)
		f := &forger{rng: rand.New(rand.NewPCG(seed, 0)), valid: slices.Concat(
			lies(t, "a-stranger", 1), lies(t, b.name, 1),
			[][]byte{[]byte("\x82\xa5SeqNo\x01\xa4Node\xa1a"), slices.Repeat([]byte{7, 255}, 600)},
		)}
		const user, compound, n = 8, 7, 5000
		strangers := uint64(0)
		for i := range n {
			body := f.next()
			var d []byte
			switch i % 5 {
			case 0: // no label
				d = body
				strangers++
			case 1: // random bytes with the right cluster name
				d, _ = memberlist.AddLabelHeaderToPacket(body, "test")
			case 2: // one of our own messages
				d, _ = memberlist.AddLabelHeaderToPacket(append([]byte{user}, body...), "test")
			case 3: // any type of memberlist message, except those that say who is alive
				kind := []byte{0, 1, 2, 6, compound, 9, 10, 11, 12, 13, 14}[f.rng.IntN(11)]
				d, _ = memberlist.AddLabelHeaderToPacket(append([]byte{kind}, body...), "test")
			case 4: // the name of another cluster
				d, _ = memberlist.AddLabelHeaderToPacket(append([]byte{user}, body...), "other")
				strangers++
			}
			if _, err := conn.Write(d); err != nil {
				t.Fatal(err)
			}
			if i%50 == 0 { // so that the receiver can keep up
				clustertest.Poll(t, "packets to arrive", func() bool { return a.transport.Traffic().PacketsIn > uint64(i/2) })
			}
		}
		clustertest.Poll(t, "the datagrams to be counted", func() bool {
			h := diagnostics.Of(a).Health()
			if len(keys) > 0 {
				return h.DecryptFailures > n/10 && h.LabelMismatches > strangers/2 && h.Received == 0
			}
			malformed := uint64(0)
			for _, n := range h.Malformed {
				malformed += n
			}
			return malformed > n/20 && h.LabelMismatches > strangers/2 && h.Received > n/10
		})
		for _, m := range []*hooked{a, b} {
			if h := diagnostics.Of(m).Health(); h.Members != 2 || h.Mode != ModeCoordinated {
				t.Errorf("health %+v", h)
			}
		}
		if lines := a.log.count("memberlist"); lines > 100 {
			t.Errorf("%d lines in the log", lines)
		}
	}
}

// TestHostileConnections opens connections that send nothing or nonsense. They must not delay
// Close, and must be closed by it.
func TestHostileConnections(t *testing.T) {
	nettest.OnLoopback(t, testHostileConnections)
}

func testHostileConnections(t testing.TB) {
	m := join(t, Config{})
	var conns []net.Conn
	for i := range 30 {
		c, err := nettest.Dial(t, m.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		conns = append(conns, c)
		label, _ := memberlist.AddLabelHeaderToPacket(nil, "test")
		for _, b := range [][]byte{nil, label, append(label, 6, 255, 255), {244, 0}, []byte("GET / HTTP/1.1\r\n")}[i%5 : i%5+1] {
			if _, err := c.Write(b); err != nil {
				t.Fatal(err)
			}
		}
	}
	clustertest.Poll(t, "the connections to be taken", func() bool {
		return m.transport.Traffic().Connections > 0
	})
	began := time.Now()
	if err := m.Close(); err != nil {
		t.Error(err)
	}
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("Close took %v", took)
	}
	for _, c := range conns {
		c.SetReadDeadline(time.Now().Add(waitTimeout))
		if _, err := c.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("a connection outlived its member")
		}
	}
}

// TestCompressedMessages sends a member what memberlist v0.5 did not survive: a compressed message without content ended the process, and one
// of 50 kB was unpacked to 64 MB.
func TestCompressedMessages(t *testing.T) {
	testenv.ParallelCPUBound(t)
	nettest.OnLoopback(t, testCompressedMessages)
}

func testCompressedMessages(t testing.TB) {
	key := bytes.Repeat([]byte{7}, 32)
	m := join(t, Config{Keys: [][]byte{key}})
	sizes := []int{0, 64 << 20}
	if testenv.RaceDetector {
		sizes = sizes[:1] // to compress the other one would take half a minute
	}
	for _, size := range sizes {
		message := compressed(t, key, make([]byte, size)) // before the member starts its read timeout
		c, err := nettest.Dial(t, m.Addr())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Write(message); err != nil {
			t.Fatal(err)
		}
		c.SetReadDeadline(time.Now().Add(waitTimeout))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a message of %d bytes is still being read", size)
		}
	}
	if n := m.log.count("larger than limit"); n != len(sizes)-1 {
		t.Errorf("the large one was not refused for its size:\n%s", m.log)
	}
}

// compressed returns a compressed message as memberlist writes it to a connection.
func compressed(t testing.TB, key, content []byte) []byte {
	const label = "test"
	var packed bytes.Buffer
	w := lzw.NewWriter(&packed, lzw.LSB, 8)
	_, _ = w.Write(content)
	_ = w.Close()
	msg := append([]byte{9, 0x82, 0xa4, 'A', 'l', 'g', 'o', 0, 0xa3, 'B', 'u', 'f', 0xc6}, binary.BigEndian.AppendUint32(nil, uint32(packed.Len()))...)
	msg = append(msg, packed.Bytes()...)
	block, err := aes.NewCipher(key)
	if err != nil {
		t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		t.Fatal(err)
	}
	nonce := make([]byte, gcm.NonceSize())
	head := binary.BigEndian.AppendUint32([]byte{10}, uint32(1+len(nonce)+len(msg)+gcm.Overhead()))
	sealed := gcm.Seal(nil, nonce, msg, slices.Concat(head, []byte(label)))
	return slices.Concat([]byte{244, byte(len(label))}, []byte(label), head, []byte{1}, nonce, sealed)
}
