package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// membersPerCore limits the gossip members of a batch. A member takes about 1 % of a core, and the
// other trials of the batch need idle cores to keep their schedule.
const membersPerCore = 30

// A row is a trial with its result.
type row struct {
	setup
	result
}

// trials returns every combination of the options, in ascending order of fleet size.
func (o options) trials() []setup {
	var all []setup
	for _, n := range o.sizes {
		for _, p := range o.protocols {
			for _, f := range o.faults {
				for _, c := range o.clients {
					all = append(all, setup{protocol: p, fault: f, client: c, replicas: n, rate: o.rate, seed: o.seed})
				}
			}
		}
	}
	return all
}

// batches groups consecutive trials of one fleet size to run concurrently. A cluster with more than
// maxMembers members has a batch to itself.
func batches(trials []setup, maxTrials, maxMembers int) [][]setup {
	var all [][]setup
	batchMembers := 0 // in the last batch
	for _, t := range trials {
		members := 0
		if t.client.gossips {
			members = t.replicas
		}
		last := len(all) - 1
		if last >= 0 && len(all[last]) < maxTrials && all[last][0].replicas == t.replicas &&
			batchMembers+members <= maxMembers {
			all[last], batchMembers = append(all[last], t), batchMembers+members
		} else {
			all, batchMembers = append(all, []setup{t}), members
		}
	}
	return all
}

// runBatch runs the trials concurrently. The first one that cannot be carried out cancels the rest.
func runBatch(ctx context.Context, batch []setup) ([]row, error) {
	batchCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	rows := make([]row, len(batch))
	for i, t := range batch {
		running.Go(func() {
			r, err := t.run(batchCtx)
			if err != nil {
				cancel(fmt.Errorf("%s, %s, %s, -n %d: %w", t.protocol, t.fault, t.client, t.replicas, err))
			}
			rows[i] = row{t, r}
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	return rows, context.Cause(batchCtx)
}
