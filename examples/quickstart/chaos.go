package main

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// applyChaos applies settings.chaos to the cluster in the middle of the stall: a member crashes, the
// aggregator whose verdict is in force crashes, or a new member joins. It returns when the new
// members have made their calls.
func (d *demo) applyChaos(ctx context.Context, w io.Writer) {
	if len(d.chaos) == 0 || testbed.Sleep(ctx, time.Until(d.start.Add(d.stallAt+d.stall/2))) != nil {
		return
	}
	var drivers sync.WaitGroup
	defer drivers.Wait()
	r := d.runs[withCluster]
	for _, what := range d.chaos {
		living := r.living()
		switch what {
		case "kill-member":
			for _, p := range living {
				if p.cluster.Health().Name != p.aggregator() {
					p.kill()
					fmt.Fprintf(w, "killed member %d\n", p.number)
					break
				}
			}
		case "kill-steward":
			for _, p := range living {
				if p.cluster.Health().Name == living[len(living)-1].aggregator() {
					p.kill()
					fmt.Fprintf(w, "killed member %d, the aggregator whose verdict was in force\n", p.number)
					break
				}
			}
		case "join":
			p, err := r.join(ctx)
			if err != nil {
				fmt.Fprintln(w, "join:", err)
				continue
			}
			fmt.Fprintln(w, "a new member joined")
			drivers.Go(func() { r.drive(ctx, d.settings, p, time.Since(d.start)) })
		}
	}
}

// aggregator returns the member whose verdict on the stalled server is in force at a replica.
func (p *replica) aggregator() string {
	return p.clients[stallIncident].(*groupClient).state().Evidence.Aggregator
}

// checkChaos returns an error if a kind of chaos is unknown.
func checkChaos(kinds []string) error {
	for _, k := range kinds {
		if k != "kill-member" && k != "kill-steward" && k != "join" {
			return fmt.Errorf("-chaos: %q is unknown; give kill-member, kill-steward or join, or several with commas and no spaces between them", k)
		}
	}
	return nil
}
