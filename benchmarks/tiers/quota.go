//go:build linux

package main

import (
	"context"
	"time"
)

const (
	quotaPeriod  = 100 * time.Millisecond // the default of Linux's CPU bandwidth control
	pollInterval = 2 * time.Millisecond   // between readings of a running pod's CPU time

	// memberAllowance is the share of a core that a cluster member gets on top of its quota, as
	// docs/cluster.md recommends.
	memberAllowance = 0.01
)

// A cpuQuota decides when a pod may run. Time that the pod leaves unused expires with its period.
// Time that it uses in excess is charged to the following periods, so late polls grant no extra.
type cpuQuota struct {
	perPeriod time.Duration
	limit     time.Duration // total CPU time at which the pod must stop
	renewal   time.Duration // when the next period begins
}

// allows reports whether a pod that has used this much CPU time in total may run now.
func (q *cpuQuota) allows(now, used time.Duration) bool {
	for now >= q.renewal {
		q.limit = min(q.limit, used) + q.perPeriod
		q.renewal += quotaPeriod
	}
	return used < q.limit
}

// enforceQuota limits pods[i] to cores[i] until ctx ends, by stopping and resuming it.
func enforceQuota(ctx context.Context, pods []processSet, cores []float64) {
	quotas := make([]cpuQuota, len(pods))
	stopped := make([]bool, len(pods))
	for i, p := range pods {
		perPeriod := time.Duration(cores[i] * float64(quotaPeriod))
		// The periods are staggered, so that the pods do not all need a core at the same moment.
		offset := time.Duration(int64(quotaPeriod) * int64(i) / int64(len(pods)))
		quotas[i] = cpuQuota{perPeriod: perPeriod, limit: p.cpuTime() + perPeriod, renewal: offset}
		defer p.resume()
	}
	for start := time.Now(); sleep(ctx, pollInterval); {
		now := time.Since(start)
		for i, p := range pods {
			if stopped[i] && now < quotas[i].renewal {
				continue
			}
			allowed := quotas[i].allows(now, p.cpuTime())
			if allowed && stopped[i] {
				p.resume()
			}
			if !allowed && !stopped[i] {
				p.stop()
			}
			stopped[i] = !allowed
		}
	}
}
