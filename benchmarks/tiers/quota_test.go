//go:build linux

package main

import (
	"testing"
	"time"
)

func TestCPUQuota(t *testing.T) {
	const ms = time.Millisecond
	q := cpuQuota{perPeriod: 10 * ms}
	for _, step := range []struct {
		name      string
		now, used time.Duration
		want      bool
	}{
		{"waiting for a core costs nothing", 90 * ms, 0, true},
		{"the quota is used up", 99 * ms, 10 * ms, false},
		{"a new period", 100 * ms, 10 * ms, true},
		{"a late poll", 130 * ms, 35 * ms, false},
		{"the excess is charged", 200 * ms, 35 * ms, false},
		{"the excess is repaid", 300 * ms, 35 * ms, true},
		{"idle periods", 900 * ms, 35 * ms, true},
		{"unused time has expired", 910 * ms, 45 * ms, false},
	} {
		if got := q.allows(step.now, step.used); got != step.want {
			t.Errorf("%s: allows = %t, want %t", step.name, got, step.want)
		}
	}
}

func TestOnlyMembersGetTheAllowance(t *testing.T) {
	const quota = 0.25
	for tier, member := range map[tier]bool{frontend: true, middle: true, leaf: false, database: false} {
		f := fault{tier: tier, quota: quota}
		if got := f.quotaFor(client{}); got != quota {
			t.Errorf("%v: got %v cores without a cluster, want %v", tier, got, quota)
		}
		want := quota
		if member {
			want += memberAllowance
		}
		if got := f.quotaFor(client{cluster: true}); got != want {
			t.Errorf("%v: got %v cores in a cluster, want %v", tier, got, want)
		}
	}
}
