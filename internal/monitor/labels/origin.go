// Package labels knows by which entry of a configuration an endpoint was found. Package failover tells
// it, and package otel asks, since the hooks between them have only the endpoint's name: a metric for
// each of hundreds of pods that come and go would be too many.
package labels

import (
	"maps"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/syncutil"
)

// keep is how long an endpoint is remembered that nobody tells of any more. It is this long because
// attempts and incidents are measured when they are over, and the endpoint may have gone by then.
const keep = 10 * time.Minute

type name struct{ service, endpoint string }

type found struct {
	entry string
	last  atomic.Int64 // when it was last told
}

var all syncutil.CopyOnWriteMap[name, *found]

// Tell says which endpoints of a service are in use, each with the name of its entry. That is its own name if
// it was not found but is in the configuration itself. Call it before the endpoints get any calls, and again
// every few minutes.
func Tell(now time.Duration, service string, entries map[string]string) {
	if renew(now, service, entries) {
		return
	}
	all.Update(func(all map[name]*found) {
		maps.DeleteFunc(all, func(_ name, f *found) bool { return now-time.Duration(f.last.Load()) >= keep })
		for endpoint, entry := range entries {
			n := name{service, endpoint}
			if delete(all, n); entry != endpoint {
				all[n] = &found{entry: entry}
				all[n].last.Store(int64(now))
			}
		}
	})
}

// renew reports whether all the entries are known already.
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

// Entry returns the name of the entry by which an endpoint was found, or the endpoint's own if it was not
// found but is in the configuration itself.
func Entry(service, endpoint string) string {
	if f := all.All()[name{service, endpoint}]; f != nil {
		return f.entry
	}
	return endpoint
}
