// Package memberlistlog bridges memberlist's log output to a slog.Logger, with rate limiting. It
// also counts the lines about peers whose traffic cannot be read.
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

	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/base/tokenbucket"
)

// Bridge turns memberlist's lines, "[WARN] memberlist: text", into records of a slog.Logger, and
// counts the lines about traffic that could not be read.
//
// It limits what it forwards, because a peer with another key, for example, causes lines for as
// long as it runs. Lines that differ only in port numbers are forwarded once per Pause. All lines
// together are limited to Rate per second, with bursts of up to Burst. The next forwarded line says
// how many were suppressed before it.
//
// A Bridge is safe for concurrent use.
type Bridge struct {
	to         *slog.Logger
	limit      *tokenbucket.Bucket
	suppressed atomic.Uint64 // lines suppressed since the last forwarded one
	muted      atomic.Bool

	// Unprobed is called with the name of each member that responds to probes by TCP but not by
	// UDP. Set it before the logger is used.
	Unprobed func(member string)

	counts [numProblems]atomic.Uint64

	mu        sync.Mutex
	forwarded map[string]time.Time // when each line was last forwarded; at most maxRemembered lines
}

// The limits on forwarded lines.
const (
	Rate  = 2 // lines a second
	Burst = 20
	Pause = 5 * time.Minute

	maxRemembered = 256
)

// Count returns how many lines were about the given problem.
func (b *Bridge) Count(t Problem) uint64 { return b.counts[t].Load() }

// New returns a Bridge that forwards lines to a logger.
func New(to *slog.Logger) *Bridge {
	return &Bridge{to: to, limit: tokenbucket.New(Rate, Burst), forwarded: map[string]time.Time{}}
}

// Mute stops forwarding lines. Call it before shutting down memberlist, which then complains that
// its own sockets are closed.
func (b *Bridge) Mute() { b.muted.Store(true) }

// Logger returns the logger for memberlist.
func (b *Bridge) Logger() *log.Logger { return log.New(b, "", 0) }

// Write processes a single line. log.Logger calls it once for each line.
func (b *Bridge) Write(line []byte) (int, error) {
	level, text := splitLine(line)
	if strings.HasPrefix(text, pingFailed) {
		level = slog.LevelInfo // the level of the next line, which names the dead member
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
		b.suppressed.Add(1)
		return len(line), nil
	}
	var attrs []slog.Attr
	if suppressed := b.suppressed.Swap(0); suppressed > 0 {
		attrs = append(attrs, slog.Uint64("suppressed", suppressed))
	}
	unlabelled(func() { b.to.LogAttrs(ctx, level, "memberlist: "+text, attrs...) })
	return len(line), nil
}

// unlabelled runs f without profile labels. Package gossip labels memberlist's goroutines, and
// waits for all goroutines with that label when a member closes. Goroutines inherit labels, so it
// would otherwise also wait for any that the program's logger starts and keeps, such as a
// background writer.
func unlabelled(f func()) {
	done := make(chan struct{})
	// Use a new goroutine, because the current one's labels cannot be read and restored.
	go func() {
		defer close(done)
		pprof.SetGoroutineLabels(context.Background())
		f()
	}()
	<-done
}

// allow reports whether a line may be forwarded: it is within the rate limit, and was not forwarded
// within the last Pause.
func (b *Bridge) allow(now time.Time, text string) bool {
	key := ports.ReplaceAllString(text, "$1") // a peer's port changes with each connection
	b.mu.Lock()
	defer b.mu.Unlock()
	if at, ok := b.forwarded[key]; ok && now.Sub(at) < Pause {
		return false
	}
	if !b.limit.AllowN(now, 1) {
		return false
	}
	if len(b.forwarded) >= maxRemembered {
		clear(b.forwarded)
	}
	b.forwarded[key] = now
	return true
}

var unprobed = regexp.MustCompile(`^Was able to connect to (\S+) over TCP but UDP probes failed`)

// pingFailed starts the error that memberlist logs when a member responds neither by UDP nor by
// TCP.
const pingFailed = "Failed fallback TCP ping"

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
	return level, textutil.PrintableLine(text) // it may contain an arbitrary peer name
}

// Problem is the reason why a peer's traffic could not be read. It is inferred from the text of a
// line or an error, because memberlist has no typed errors. Tests of package gossip check that
// memberlist still uses these texts.
type Problem uint8

// The kinds of problem.
const (
	Other  Problem = iota
	Key            // encrypted with another key, or only one side encrypts
	Label          // the peer is in another cluster
	HungUp         // the peer closed the connection without a response
	numProblems
)

// texts lists the substrings that identify each problem.
var texts = [numProblems][]string{
	Label: {"unacceptable label", "label header"},
	Key: {
		"Decrypt packet failed", "no installed keys could decrypt", "remote state is not encrypted",
		"encryption is not configured", "too small to decrypt", "unsupported encryption version",
	},
	HungUp: {"EOF", "connection reset by peer"},
}

// Classify returns the problem that a line or an error is about.
func Classify(text string) Problem {
	for _, t := range []Problem{Label, Key, HungUp} {
		for _, part := range texts[t] {
			if strings.Contains(text, part) {
				return t
			}
		}
	}
	return Other
}
