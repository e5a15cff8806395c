// Package memberlistlog reads the lines that memberlist logs. It passes them on to a slog.Logger, and counts
// those about peers whose traffic cannot be read.
package memberlistlog

import (
	"bytes"
	"context"
	"log"
	"log/slog"
	"regexp"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// Bridge turns memberlist's lines, "[WARN] memberlist: text", into records of a slog.Logger, and
// counts the lines about traffic that could not be read.
//
// It limits what is passed on, because for example a peer with another key causes lines for as long
// as it runs. Lines that differ only in port numbers are passed on once in each Pause. All lines
// together are limited to Rate a second, with bursts of up to Burst. The next line that is passed on
// says how many were suppressed before it.
//
// A Bridge is safe for concurrent use.
type Bridge struct {
	to    *slog.Logger
	limit *rate.Limiter
	held  atomic.Uint64 // lines suppressed since one was last passed on
	muted atomic.Bool

	// Unprobed is called with the name of each member that answers probes by TCP but not by UDP. Set
	// it before the logger is used.
	Unprobed func(member string)

	counts [troubles]atomic.Uint64

	mu   sync.Mutex
	said map[string]time.Time // when each line was last passed on; at most mostSaid lines
}

// The limits on lines that are passed on.
const (
	Rate  = 2 // lines a second
	Burst = 20
	Pause = 5 * time.Minute

	mostSaid = 256
)

// Count returns how many lines were about the given trouble.
func (b *Bridge) Count(t Trouble) uint64 { return b.counts[t].Load() }

// New returns a Bridge that passes lines on to a logger.
func New(to *slog.Logger) *Bridge {
	return &Bridge{to: to, limit: rate.NewLimiter(Rate, Burst), said: map[string]time.Time{}}
}

// Mute stops passing lines on. It is for the shutdown of memberlist, which then complains that its
// own sockets are closed.
func (b *Bridge) Mute() { b.muted.Store(true) }

// Logger returns the logger for memberlist.
func (b *Bridge) Logger() *log.Logger { return log.New(b, "", 0) }

// Write takes a single line, because log.Logger calls it once for each line.
func (b *Bridge) Write(line []byte) (int, error) {
	level, text := splitLine(line)
	if strings.HasPrefix(text, unanswered) {
		level = slog.LevelInfo // as the next line, which names the member that has died
	}
	b.counts[Classify(text)].Add(1)
	if m := unprobed.FindStringSubmatch(text); m != nil && b.Unprobed != nil {
		b.Unprobed(m[1])
	}
	ctx := context.Background()
	if b.muted.Load() || !b.to.Enabled(ctx, level) {
		return len(line), nil
	}
	if !b.allow(time.Now(), text) {
		b.held.Add(1)
		return len(line), nil
	}
	var attrs []slog.Attr
	if held := b.held.Swap(0); held > 0 {
		attrs = append(attrs, slog.Uint64("suppressed", held))
	}
	unlabelled(func() { b.to.LogAttrs(ctx, level, "memberlist: "+text, attrs...) })
	return len(line), nil
}

// unlabelled runs f without profile labels. Package gossip labels memberlist's goroutines, and waits for all
// that have the label when a member closes. Goroutines inherit labels, so it would also wait for those that
// the program's logger starts and keeps, such as one that writes in the background.
func unlabelled(f func()) {
	done := make(chan struct{})
	go func() { // on a new goroutine, because nobody can read the labels of the present one to restore them
		defer close(done)
		pprof.SetGoroutineLabels(context.Background())
		f()
	}()
	<-done
}

// allow reports whether a line may be passed on: it is within the limits, and was not passed on
// within the last Pause.
func (b *Bridge) allow(now time.Time, text string) bool {
	key := ports.ReplaceAllString(text, "$1") // a peer's port changes with each connection
	b.mu.Lock()
	defer b.mu.Unlock()
	if at, ok := b.said[key]; ok && now.Sub(at) < Pause || !b.limit.AllowN(now, 1) {
		return false
	}
	if len(b.said) >= mostSaid {
		clear(b.said)
	}
	b.said[key] = now
	return true
}

var unprobed = regexp.MustCompile(`^Was able to connect to (\S+) over TCP but UDP probes failed`)

// unanswered is what memberlist calls an error when another member answers neither by UDP nor by TCP.
const unanswered = "Failed fallback TCP ping"

var ports = regexp.MustCompile(`(\.\d+|\]):\d+`)

var levels = map[string]slog.Level{
	"DEBUG": slog.LevelDebug,
	"INFO":  slog.LevelInfo,
	"WARN":  slog.LevelWarn,
	"ERR":   slog.LevelError,
	"ERROR": slog.LevelError,
}

// splitLine separates the level of a line from its text. A line without a level is a warning.
func splitLine(line []byte) (slog.Level, string) {
	line = bytes.TrimRight(line, "\n")
	level := slog.LevelWarn
	if rest, ok := bytes.CutPrefix(line, []byte("[")); ok {
		if name, rest, ok := bytes.Cut(rest, []byte("] ")); ok {
			if l, ok := levels[string(name)]; ok {
				level, line = l, rest
			}
		}
	}
	text := strings.TrimPrefix(string(line), "memberlist: ")
	return level, textutil.PrintableLine(text) // it may have the name of a peer, which can be anything
}

// Trouble is the reason why the traffic of a peer could not be read. It is found by the text of a
// line or an error, because memberlist has no typed errors. Tests of package gossip check that
// memberlist still uses these texts.
type Trouble uint8

// The kinds of trouble.
const (
	Other  Trouble = iota
	Key            // encrypted with another key, or only one side encrypts
	Label          // the peer is in another cluster
	HungUp         // the peer closed the connection without an answer
	troubles
)

// texts lists what the lines about each trouble contain.
var texts = [troubles][]string{
	Label: {"unacceptable label", "label header"},
	Key: {
		"Decrypt packet failed", "no installed keys could decrypt", "remote state is not encrypted",
		"encryption is not configured", "too small to decrypt", "unsupported encryption version",
	},
	HungUp: {"EOF", "connection reset by peer"},
}

// Classify returns the trouble that a line or an error is about.
func Classify(text string) Trouble {
	for _, t := range []Trouble{Label, Key, HungUp} {
		for _, part := range texts[t] {
			if strings.Contains(text, part) {
				return t
			}
		}
	}
	return Other
}
