package failover

import (
	"sync"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// directory keeps the endpoints of a group: the configured entries, their lookups and health checks,
// and the choice of those in use. A group and its routes share one, and each of them builds its own
// endpointTable from it.
type directory struct {
	service  string
	log      Logger    // Config.Logger; may be nil
	root     *Group    // the group that New has returned
	switcher *switcher // nil unless active/passive
	routes   routeGroups

	// mu guards the fields below and the sources, and serialises changes of the configuration and of
	// the tables. It is locked after routeGroups.adding and before switcher.mu. No goroutine holds
	// it for two directories.
	mu            sync.Mutex
	endpointsHash uint64     // hash of the endpoints last given to New, Update or Reconfigure
	entries       []entry    // the configured endpoints and their discovery sources
	subset        *subsetter // nil until an endpoint is discovered

	knownURLs       atomic.Pointer[[]startup.Endpoint] // see rememberURLs
	knownHosts      atomic.Pointer[knownHosts]         // see rememberHosts
	checker         atomic.Pointer[checker.Checker]    // nil without a health check
	watchers        atomic.Pointer[watchers]
	idempotencyKeys atomic.Pointer[keyMemory] // nil until a call has one
	waiting         atomic.Int32              // calls in the queues of the group and its routes
}

// config returns the configuration that is in force for the group, without the settings of a route.
func (d *directory) config() *snapshot { return d.root.current() }

// table returns the endpoint table of the group, whose drains and overrides its routes follow.
func (d *directory) table() *endpointTable { return d.root.table.Load() }

func (d *directory) isClosed() bool { return d.root.closed.Load() }

// start puts the first endpoints in use.
func (d *directory) start(endpoints []Endpoint) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.configure(endpoints)
	d.root.start(d.selectInUse(clock.Now()))
}
