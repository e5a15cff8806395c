// Package labels maps discovered endpoints to the names used for them in metrics and logs. It
// deals only in public names; see package publicname.
//
// Its main job is to map a discovered endpoint to the configuration entry that it came from, since
// a metric for each of hundreds of short-lived pods would have too high a cardinality. Package
// failover registers the entries and package otel looks them up, because the hooks between them
// carry only the endpoint's name.
package labels

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/syncutil"
)

// retention is how long an endpoint is remembered after it was last registered. It is long because
// attempts and incidents are measured when they end, and the endpoint may be gone by then.
const retention = 10 * time.Minute

type name struct{ service, endpoint string }

type registration struct {
	entry string
	last  atomic.Int64 // when the endpoint was last registered
}

var all syncutil.CopyOnWriteMap[name, *registration]

// Register records the endpoints of a service that are in use. entries maps each endpoint to the
// name of its configuration entry, which is its own name if it is configured directly. Call
// Register before the endpoints receive any calls, and again every few minutes.
func Register(now time.Duration, service string, entries map[string]string) {
	if renew(now, service, entries) {
		return
	}
	all.Update(func(all map[name]*registration) {
		maps.DeleteFunc(all, func(_ name, f *registration) bool { return now-time.Duration(f.last.Load()) >= retention })
		for endpoint, entry := range entries {
			n := name{service, endpoint}
			delete(all, n)
			if entry != endpoint {
				all[n] = &registration{entry: entry}
				all[n].last.Store(int64(now))
			}
		}
	})
}

// renew refreshes the registration times, and reports whether all entries were already known.
func renew(now time.Duration, service string, entries map[string]string) bool {
	for endpoint, entry := range entries {
		f := all.All()[name{service, endpoint}]
		if f == nil && entry == endpoint {
			continue
		}
		if f == nil || f.entry != entry {
			return false
		}
		f.last.Store(int64(now))
	}
	return true
}

// Entry returns the name of the configuration entry through which an endpoint was discovered, or
// the endpoint's own name if it is configured directly.
func Entry(service, endpoint string) string {
	if f := all.All()[name{service, endpoint}]; f != nil {
		return f.entry
	}
	return endpoint
}
