package benchmarks

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	"github.com/murmuration-go/murmuration/failover"
)

// BenchmarkOverheadParts splits the overhead on real connections into the parts that a transport is
// built on. "hooks" is the bare client with empty versions of the hooks that tell whether a request
// was sent. "group" is the bare client inside Group.Do, and "both" combines the two.
func BenchmarkOverheadParts(b *testing.B) {
	b.Run("HTTP", func(b *testing.B) {
		base, url := loopbackHTTP(b)
		pairedRuns(b, overheadParts(sending(b, base, url), sending(b, emptyTrace{base}, url)))
	})
	b.Run("gRPC", func(b *testing.B) {
		bare := dial(b, loopbackGRPC(b), grpc.WithDisableRetry())
		hooked := dial(b, loopbackGRPC(b), grpc.WithDisableRetry(), grpc.WithStatsHandler(emptyStats{}))
		pairedRuns(b, overheadParts(calling(b, bare), calling(b, hooked)))
	})
}

// overheadParts returns the subjects for a bare call and one with hooks.
func overheadParts(bare, hooked func()) []subject {
	inGroup := func(tb testing.TB, call func()) func() {
		g := group(tb, failover.Config{Cluster: cluster(tb)})
		attempt := func(context.Context, failover.Endpoint) error { call(); return nil }
		return mustSucceed(tb, func() error { return g.Do(context.Background(), attempt) })
	}
	return []subject{
		{"base", func(testing.TB) func() { return bare }},
		{"hooks", func(testing.TB) func() { return hooked }},
		{"group", func(tb testing.TB) func() { return inGroup(tb, bare) }},
		{"both", func(tb testing.TB) func() { return inGroup(tb, hooked) }},
	}
}

// emptyTrace gives each request a trace that records nothing.
type emptyTrace struct{ base http.RoundTripper }

func (e emptyTrace) RoundTrip(req *http.Request) (*http.Response, error) {
	trace := &httptrace.ClientTrace{GetConn: func(string) {}, GotConn: func(httptrace.GotConnInfo) {}}
	return e.base.RoundTrip(req.WithContext(httptrace.WithClientTrace(req.Context(), trace)))
}

// emptyStats is a stats.Handler that records nothing.
type emptyStats struct{}

func (emptyStats) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (emptyStats) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (emptyStats) HandleRPC(context.Context, stats.RPCStats)                         {}
func (emptyStats) HandleConn(context.Context, stats.ConnStats)                       {}
