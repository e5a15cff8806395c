package combinations

import (
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"weak"

	"github.com/murmuration-go/murmuration/failover"
)

// checkClosed runs after all replicas have been closed, while the servers still run.
func (w *world) checkClosed() {
	time.Sleep(time.Minute) // The refreshes of lastgood end, and memberlist's goroutines time out.
	w.closed.Store(true)
	time.Sleep(5 * time.Minute) // net/http closes its idle connections.
	for _, srv := range w.servers {
		if n := srv.host.openClients(); n > 0 {
			w.violate("leak", "%d connections to %s (%s) are left", n, srv.addr, srv.entry)
		}
	}
	for x, body := range w.uploads.Range {
		if !body.(*upload).closed.Load() {
			w.violate("leak", "%v: the request's body has not been closed", x)
		}
	}
}

// checkNotClosed is called by everything that the library runs in the background.
func (r *results) checkNotClosed(what string) {
	if r.closed.Load() {
		r.violate("leak", "%s comes over a minute after Close", what)
	}
}

func (r *results) checkHooksEnded() {
	for name, open := range map[string]*atomic.Int64{
		"calls": &r.openCalls, "attempts": &r.openAttempts, "OnFinish": &r.openFinishes, "spans": &r.openSpans,
	} {
		if n := open.Load(); n != 0 {
			r.violate("hooks", "%s have %d more starts than ends", name, n)
		}
	}
}

var bubbleName = regexp.MustCompile(`synctest bubble \d+\b`)

// checkGoroutinesEnded looks for other goroutines in the caller's bubble.
func (r *results) checkGoroutinesEnded() {
	all := strings.Split(stacks(), "\n\n")
	bubble := bubbleName.FindString(all[0]) // The caller comes first.
	for _, stack := range all[1:] {
		if bubbleName.FindString(stack) != bubble {
			continue
		}
		if strings.Contains(stack, "synctest.") {
			continue // This goroutine runs the bubble.
		}
		r.violate("leak", "%s", stack)
	}
}

func stacks() string {
	for size := 1 << 16; ; size *= 4 {
		buf := make([]byte, size)
		if n := runtime.Stack(buf, true); n < size {
			return string(buf[:n])
		}
	}
}

// watch remembers a group for checkGroupsFreed.
func (r *results) watch(g *failover.Group) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.created = append(r.created, weak.Make(g))
}

// checkGroupsFreed runs when nothing refers to the world any more. A timer that is left keeps its
// group in memory.
func (r *results) checkGroupsFreed() {
	inMemory := func(p weak.Pointer[failover.Group]) bool { return p.Value() != nil }
	for range 6 { // Pools and cleanups keep a value for several collections.
		runtime.GC()
		if !slices.ContainsFunc(r.created, inMemory) {
			return
		}
	}
	r.violate("leak", "a closed group stays in memory")
}
