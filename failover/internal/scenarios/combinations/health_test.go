package combinations

import (
	"context"
	"sync"
	"time"
)

// This file checks what holds while the servers are healthy.

const recoveryTime = time.Minute // as docs/guarantees.md promises

// checkQuiet checks that a world without faults has served its calls, and few of them at standbys.
func (w *world) checkQuiet() {
	if w.load != quiet {
		return
	}
	if failed := w.failed.Load(); failed > 2 {
		w.violate("healthy", "%d of %d calls have failed without a fault: %v", failed, w.calls.Load(), *w.lastError.Load())
	}
	for _, s := range w.services {
		if !s.hasFixedPrimary() {
			continue
		}
		var all int64
		for _, srv := range s.servers {
			all += srv.firstAttempts.Load()
		}
		if primary := s.servers[0].firstAttempts.Load(); primary < all*8/10 {
			w.violate("standby", "the healthy primary of %s has received %d of %d calls", s.name, primary, all)
		}
	}
}

func (s *service) hasFixedPrimary() bool {
	return s.layout == standbys && s.entry != perHost && s.source != discovered
}

// checkRecovery checks that the calls of every client succeed again after the faults.
func (w *world) checkRecovery() {
	w.sleepUntil(w.length)
	var wg sync.WaitGroup
	for c := range w.clients {
		c.removeAttemptTimeout()
		wg.Go(c.checkRecovery)
	}
	wg.Wait()
}

// removeAttemptTimeout is needed because a drawn timeout may be too short for a healthy server.
func (c *client) removeAttemptTimeout() {
	if c.group == nil {
		return
	}
	config := c.config
	config.Retry.AttemptTimeout = 0
	if err := c.group.Reconfigure(config); err != nil {
		c.w.violate("reconfigure", "%v", err)
	}
}

// checkRecovery calls until three calls in a row have succeeded.
func (c *client) checkRecovery() {
	began := time.Now()
	for successes := 0; successes < 3; time.Sleep(500 * ms) {
		x := c.newCall()
		x.mustSucceed = true
		err := c.r.call(context.Background(), x)
		if err == nil {
			successes++
			continue
		}
		successes = 0
		if time.Since(began) <= recoveryTime {
			continue
		}
		if c.mustRecover() {
			c.w.violate("recovery", "%v fails %v after the faults: %v", x, time.Since(began), err)
		}
		return
	}
}

func (s *service) mustRecover() bool {
	if s.source == oneWay {
		return false // Every entry may have been deposed.
	}
	slowestResponse, shortestTimeout := 8*s.latency, s.deadline/10
	return slowestResponse < shortestTimeout
}

// checkIdle checks that nothing counts as in use once all calls have ended.
func (w *world) checkIdle() {
	if w.members > 0 && !w.dice.chance(.3) {
		return // Idle clusters would take most of the test's time.
	}
	time.Sleep(35 * time.Second) // The refreshes of lastgood end.
	for c := range w.clients {
		c.checkGroupsIdle()
		c.checkSlotsFree()
	}
}

func (c *client) checkGroupsIdle() {
	for _, g := range c.groups() {
		explanation := g.Explain()
		if explanation.Waiting != 0 {
			c.w.violate("idle", "an idle group has %d waiting calls:\n%v", explanation.Waiting, explanation)
		}
		if c.checks {
			continue // A health check may be in flight.
		}
		for _, e := range explanation.Endpoints {
			if e.InFlight != 0 {
				c.w.violate("idle", "an idle group has %d requests in flight:\n%v", e.InFlight, explanation)
			}
		}
	}
}

func (c *client) checkSlotsFree() {
	if c.quota != concurrencyQuota || c.w.members > 0 {
		return
	}
	q := c.quotas[0]
	for range quotaSlots {
		if !q.Allow() {
			c.w.violate("idle", "an idle quota lacks a slot: %v", q.Explain())
			return
		}
		defer q.Release()
	}
}
