package migration

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const reads = 50

var faults = []fault{
	{"500 for 2 s", http.StatusInternalServerError, 2 * time.Second},
	{"503 for 12 s", http.StatusServiceUnavailable, 12 * time.Second},
	{"429 for 60 s", http.StatusTooManyRequests, retryAfter},
	{"restart of 5 s", 0, 5 * time.Second},
}

var libraries = []struct {
	name       string
	old, ours  newClient
	overGRPC   bool
	moreFaults []fault
}{
	{name: "go-retryablehttp", old: oldRetryableHTTP, ours: ourRetryableHTTP},
	{name: "backoff", old: oldBackoff, ours: ourBackoff, moreFaults: []fault{{"outage of 20 s", 0, 20 * time.Second}}},
	{name: "gobreaker", old: oldGobreaker, ours: ourGobreaker},
	{name: "failsafe-go", old: oldFailsafe, ours: ourFailsafe},
	{name: "grpc-go", old: oldGRPC, ours: ourGRPC, overGRPC: true},
}

// A traffic says how the reads are made. Unless they are spread, all begin with the fault.
type traffic struct {
	name   string
	lone   bool // each read has a new client
	spread bool // over twice the length of the fault, which shows how soon a breaker closes again
}

var traffics = []traffic{
	{name: "lone", lone: true},
	{name: "one client"},
	{name: "one client, spread", spread: true},
}

func TestBlocksSaveAsManyReads(t *testing.T) {
	for _, l := range libraries {
		for _, f := range slices.Concat(faults, l.moreFaults) {
			for _, tr := range traffics {
				t.Run(l.name+"/"+f.name+"/"+tr.name, func(t *testing.T) {
					old := saved(t, l.old, l.overGRPC, f, tr)
					ours := saved(t, l.ours, l.overGRPC, f, tr)
					t.Logf("of %d reads, %s saves %d, and the block %d", reads, l.name, old, ours)
					if ours < old {
						t.Error("the block saves fewer reads")
					}
					if tr.spread && ours == 0 {
						t.Error("no read succeeds after the fault")
					}
				})
			}
		}
	}
}

// saved returns how many reads succeed.
func saved(t *testing.T, client newClient, overGRPC bool, f fault, tr traffic) int64 {
	var successes atomic.Int64
	virtualtime.Test(t, func(t *testing.T) {
		s := serve(t, f, overGRPC)
		var running sync.WaitGroup
		var current read
		for range reads {
			if current == nil || tr.lone {
				current = client(t, s)
			}
			call := current
			running.Go(func() {
				if call(t.Context()) == nil {
					successes.Add(1)
				}
			})
			if tr.spread {
				time.Sleep(2 * f.length / reads)
			}
		}
		running.Wait()
	})
	return successes.Load()
}
