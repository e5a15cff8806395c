//go:build linux

package main

import (
	"context"
	"time"
)

// A fault describes the measured part of a trial, which follows the warm-up.
type fault struct {
	name       string
	length     time.Duration
	deadline   time.Duration // of each request
	load       float64       // factor for the request rate
	writeRatio float64       // share of the requests that are writes
	flush      bool          // the cache is emptied at the start

	tier   tier          // to which the following fields apply
	work   time.Duration // CPU time per request in place of defaultWork, also in the warm-up
	onePod bool          // the quota or the pause applies only to the first pod
	quota  float64       // cores for each pod; zero means no limit
	pause  time.Duration // how long the pods are stopped
	pauses int           // how often they are stopped, with pauseGap in between
}

const (
	defaultWork = 100 * time.Microsecond // CPU time per request and tier, in addition to gRPC's
	pauseGap    = 2 * time.Second        // between the end of a pause and the next one
)

// The quotas are calibrated by the losses of grpc-go alone; see README.md.
var faults = []fault{
	{name: "none", length: 8 * time.Second, deadline: time.Second, load: 1},
	{
		name: "stopped-leaf", length: 10 * time.Second, deadline: time.Second, load: 1,
		tier: leaf, onePod: true, pause: 7 * time.Second, pauses: 1,
	},
	{
		name: "starved-middle", length: 12 * time.Second, deadline: time.Second, load: 1,
		tier: middle, work: 2 * time.Millisecond, onePod: true, quota: 0.026,
	},
	{
		name: "overloaded-leaf", length: 10 * time.Second, deadline: time.Second, load: 3,
		tier: leaf, work: 2 * time.Millisecond, quota: 0.047,
	},
	{
		name: "busy-middle", length: 14 * time.Second, deadline: 5 * time.Second, load: 2.5,
		tier: middle, work: 2 * time.Millisecond, quota: 0.053,
	},
	{
		name: "busy-frontends", length: 12 * time.Second, deadline: time.Second, load: 1,
		tier: frontend, work: 2 * time.Millisecond, quota: 0.024,
	},
	{
		name: "cold-cache", length: 14 * time.Second, deadline: time.Second, load: 1, flush: true,
		tier: database, quota: 0.08,
	},
	{
		name: "database-pause", length: 11 * time.Second, deadline: time.Second, load: 1, writeRatio: 0.3,
		tier: database, pause: 1500 * time.Millisecond, pauses: 3,
	},
}

func (f fault) String() string { return f.name }

func (f fault) workAt(t tier) time.Duration {
	if t == f.tier && f.work > 0 {
		return f.work
	}
	return defaultWork
}

// quotaFor returns the cores for each affected pod of a client. Only the calling tiers have members.
func (f fault) quotaFor(c client) float64 {
	if c.cluster && (f.tier == frontend || f.tier == middle) {
		return f.quota + memberAllowance
	}
	return f.quota
}

// restrict applies the quota or the pauses to all applications. It returns with all processes
// running, at the latest when ctx ends.
func (f fault) restrict(ctx context.Context, apps []*application) {
	var pods []processSet
	var cores []float64
	for _, a := range apps {
		affected := a.pods[f.tier]
		if f.onePod {
			affected = affected[:1]
		}
		for _, p := range affected {
			pods = append(pods, p)
			cores = append(cores, f.quotaFor(a.client))
		}
	}
	if f.quota > 0 {
		enforceQuota(ctx, pods, cores)
	}
	for range f.pauses {
		for _, p := range pods {
			p.stop()
		}
		sleep(ctx, f.pause)
		for _, p := range pods {
			p.resume()
		}
		if !sleep(ctx, pauseGap) {
			return
		}
	}
}
