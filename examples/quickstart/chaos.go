package main

import (
	"context"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// chaos applies settings.chaos to the cluster in the middle of the stall: a member crashes, the
// aggregator whose verdict is in force crashes, or a new member joins. It calls drive to start the
// calls of a new member.
func chaos(ctx context.Context, r *run, s settings, start time.Time, note func(string, ...any), drive func(member int)) {
	if len(s.chaos) == 0 || testbed.Sleep(ctx, time.Until(start.Add(s.stallAt+s.stall/2))) != nil {
		return
	}
	for _, what := range s.chaos {
		switch what {
		case "kill-member":
			for i, c := range r.clients {
				t := c.(*groupClient)
				if !r.dead[i] && t.self() != t.state().Evidence.Steward {
					r.kill(i)
					note("killed member %d", i)
					break
				}
			}
		case "kill-steward":
			aggregator := ""
			for i, c := range r.clients {
				if !r.dead[i] {
					aggregator = c.(*groupClient).state().Evidence.Steward
				}
			}
			for i, c := range r.clients {
				if !r.dead[i] && c.(*groupClient).self() == aggregator {
					r.kill(i)
					note("killed member %d, the aggregator whose verdict was in force", i)
				}
			}
		case "join":
			if err := r.join(ctx); err != nil {
				note("join: %v", err)
				continue
			}
			note("a new member joined")
			drive(len(r.clients) - 1)
		}
	}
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
