// Package lint has the tests that check the repository itself: its import rules, the size of a
// client, and that the documentation matches the code.
package lint

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/murmuration-go/murmuration"

// arrows are the import rules. A package in "from" may not import what "never" names: a package of
// this module by its folder, any other by its path. Both include subfolders.
var arrows = []struct {
	from, never []string
	except      []string // subfolders of from that are exempt
	reason      string
}{
	{
		from:   []string{"internal/model", "internal/upstream", "internal/cluster", "internal/limiter", "internal/balancer", "internal/base/container", "internal/base/quantile", "internal/retry/budget", "internal/retry/backoff", "internal/quota", "failover/internal/lifetime", "failover/internal/discovery"},
		never:  []string{"retry", "breaker", "failover", "gossip", "otel", "net", "net/http", "os", "log", "log/slog"},
		except: []string{"internal/cluster/switchover/peerlink", "internal/cluster/network", "internal/quota/httpquota"},
		reason: "decision code does no I/O and does not depend on the public packages",
	},
	{
		from:   []string{"internal/cluster", "internal/balancer", "internal/base/container", "internal/model/quorum", "internal/retry/budget", "internal/retry/backoff", "internal/quota", "failover/internal/discovery"},
		never:  []string{"math/rand", "math/rand/v2", "internal/base/random", "sync"},
		except: []string{"internal/balancer/outlier", "internal/quota/quotaqueue", "internal/quota/retryshare"},
		reason: "decision code is deterministic: its caller supplies randomness and locking",
	},
	{
		from:   []string{"internal/base/clock", "internal/model/coord", "internal/model/criticality"},
		never:  []string{"internal"},
		except: []string{"internal/model/criticality/userhash"},
		reason: "programs without a cluster link these packages too",
	},
	{
		from:   []string{"internal/cluster/aggregator", "internal/cluster/member", "internal/cluster/wire", "internal/cluster/override", "internal/quota", "internal/monitor/incident"},
		never:  []string{"internal/upstream"},
		except: []string{"internal/quota/quotaqueue"},
		reason: "decision code needs only the model, and not the state that the calls of a process share",
	},
	{
		from:   []string{"internal/attempts", "internal/upstream/health"},
		never:  []string{"retry", "breaker", "failover", "gossip", "otel", "net/http"},
		except: []string{"internal/attempts/httpheader"},
		reason: "the contract between transports and policies does not depend on a protocol",
	},
	{
		from:   []string{"retry"},
		never:  []string{"breaker", "failover", "gossip", "otel"},
		reason: "retry recognises a rejection by NotSent, and not by its package",
	},
	{
		from:   []string{"retry", "breaker", "failover"},
		never:  []string{"internal/attempts/middleware", "retry/retryhttp"},
		except: []string{"retry/retryhttp", "retry/retrygrpc"},
		reason: "a client links nothing that only servers need",
	},
	{
		from:   []string{"breaker"},
		never:  []string{"retry", "failover", "gossip", "otel"},
		reason: "a breaker works alone and under any retry loop",
	},
	{
		from:   []string{"failover"},
		never:  []string{"gossip", "otel"},
		reason: "a group works with any cluster, or none",
	},
	{
		from:   []string{"gossip"},
		never:  []string{"retry", "breaker", "failover", "otel", "internal/attempts"},
		reason: "gossip carries counters and advice, and does not depend on their users",
	},
	{
		from:   []string{"gossip", "otel", "internal/cluster/member", "internal/cluster/wire"},
		never:  []string{"internal/quota/client", "internal/quota/quotaqueue"},
		reason: "a member without quotas may become the aggregator of one, but makes no calls under it",
	},
	{
		from:   []string{"gossip/membership"},
		never:  []string{"gossip", "internal/cluster/member", "internal/cluster/wire", "internal/quota/client", "internal/quota/quotaqueue", "internal/quota/retryshare", "internal/cluster/network", "github.com/hashicorp"},
		reason: "otel imports it, and a program with telemetry need not have a cluster",
	},
	{
		from:   []string{"."},
		never:  []string{"github.com/hashicorp"},
		except: []string{"gossip", "internal/cluster/network", "internal/testutil/nettest", "benchmarks"},
		reason: "only gossip and its transports import memberlist",
	},
	{
		from:   []string{"."},
		never:  []string{"go.opentelemetry.io"},
		except: []string{"otel", "examples", "benchmarks"},
		reason: "only otel knows OpenTelemetry",
	},
	{
		from:   []string{"."},
		never:  []string{"github.com/sony/gobreaker"},
		except: []string{"breaker", "examples", "benchmarks"},
		reason: "only breaker knows gobreaker",
	},
	{
		from:   []string{"."},
		never:  []string{"golang.org/x/time/rate"},
		except: []string{"internal/base/tokenbucket", "internal/sim/quotasim", "examples", "benchmarks"},
		reason: "rate.Limiter exceeds its limit if timestamps arrive out of order; use package tokenbucket",
	},
	{
		from:   []string{"."},
		never:  []string{"google.golang.org/grpc", "google.golang.org/protobuf", "google.golang.org/genproto"},
		except: []string{"failover/failovergrpc", "retry/retrygrpc", "internal/testutil/testbed", "examples", "benchmarks"},
		reason: "only the gRPC adapters import gRPC, so that other programs do not build it",
	},
	{
		from:   []string{"retry", "breaker", "failover"},
		never:  []string{"net/http"},
		except: []string{"retry/retryhttp", "retry/quota/quotahttp", "failover/failoverhttp"},
		reason: "policies do not depend on a protocol; the adapters interpret HTTP",
	},
	{
		from:   []string{"retry/retryhttp", "retry/retrygrpc"},
		never:  []string{"internal/retry/budget", "internal/cluster/aggregator", "internal/limiter", "internal/cluster/member", "internal/cluster/wire"},
		reason: "an adapter only carries values; package retry decides what they cost",
	},
}

func TestArrows(t *testing.T) {
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	files := 0
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && strings.HasPrefix(d.Name(), ".") && path != root:
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
			return nil
		}
		rel, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		files++
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
		if err != nil {
			return err
		}
		folder := filepath.ToSlash(filepath.Dir(rel))
		for _, spec := range f.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				return err
			}
			checkLayers(t, folder, filepath.ToSlash(rel), imported)
			check(t, folder, filepath.ToSlash(rel), imported)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if files < 30 {
		t.Errorf("looked at %d files only; is the root of the module still two folders up?", files)
	}
}

// layers lists the folders of internal/ from the top down. Apart from tests, a folder imports only
// folders that come later in the list.
var layers = []string{"sim", "testutil", "cluster", "quota", "monitor", "call", "upstream", "attempts", "balancer", "retry", "limiter", "model", "base"}

// layerOf returns the index in layers of a folder, or -1 if the folder is in none of them.
func layerOf(folder string) int {
	return slices.IndexFunc(layers, func(l string) bool { return strings.HasPrefix(folder+"/", "internal/"+l+"/") })
}

func checkLayers(t *testing.T, folder, file, imported string) {
	t.Helper()
	from, to := layerOf(folder), layerOf(strings.TrimPrefix(imported, module+"/"))
	if from < 0 && strings.HasPrefix(folder, "internal/") {
		t.Errorf("%s is in none of the layers %v", file, layers)
	}
	if to >= 0 && to < from {
		t.Errorf("%s imports %s, which is in a higher layer", file, imported)
	}
}

// TestArrowsNameExistingFolders keeps a rule from being disabled by a move.
func TestArrowsNameExistingFolders(t *testing.T) {
	for _, a := range arrows {
		for _, name := range slices.Concat(a.from, a.never, a.except) {
			if top, _, _ := strings.Cut(name, "/"); isFolder(top) && !isFolder(name) {
				t.Errorf("the rule %q names %s, which does not exist", a.reason, name)
			}
		}
	}
}

func check(t *testing.T, folder, file, imported string) {
	t.Helper()
	below := func(what string, roots []string) bool {
		return slices.ContainsFunc(roots, func(r string) bool {
			return r == "." || what == r || strings.HasPrefix(what, r+"/")
		})
	}
	for _, a := range arrows {
		if !below(folder, a.from) || below(folder, a.except) {
			continue
		}
		// The module prefix distinguishes a folder of this module from another module's path.
		ours, isOurs := strings.CutPrefix(imported, module+"/")
		for _, never := range a.never {
			local := isFolder(never)
			switch {
			case local && isOurs && below(ours, []string{never}),
				!local && !isOurs && (imported == never || strings.Contains(never, ".") && strings.HasPrefix(imported, never+"/")):
				t.Errorf("%s imports %s: %s", file, imported, a.reason)
			}
		}
	}
}

// isFolder reports whether a name is a folder at the top of the module.
func isFolder(name string) bool {
	st, err := os.Stat(filepath.Join("..", "..", "..", name))
	return err == nil && st.IsDir()
}

// TestTopLevel limits the entries at the root of the repository.
func TestTopLevel(t *testing.T) {
	allowed := []string{
		"go.mod", "go.sum", "README.md", "ARCHITECTURE.md", "LICENSE", "retry", "breaker", "failover",
		"gossip", "otel", "examples", "benchmarks", "docs", "internal",
	}
	entries, err := os.ReadDir("../../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name(), ".") && !slices.Contains(allowed, e.Name()) {
			t.Errorf("%s does not belong at the top level; there are %s, and files that begin with a dot", e.Name(), strings.Join(allowed, ", "))
		}
	}
}
