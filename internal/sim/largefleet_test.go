package sim_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// The seconds at which the fault of a large fleet begins and ends.
const faultFrom, faultUntil = 20, 40

// inBothConfigurations runs a test with the defaults, and with an AttemptTimeout of 1 s and no waiting.
func inBothConfigurations(t *testing.T, test func(*testing.T, sim.Options)) {
	t.Helper()
	t.Run("defaults", func(t *testing.T) { test(t, recommended) })
	t.Run("timeout", func(t *testing.T) {
		testenv.ThoroughOnly(t)
		test(t, sim.Options{})
	})
}

// runLargeFleet lets 300 members make 60 calls a second in all.
func runLargeFleet(o sim.Options, seed uint64, fate sim.Fate, share float64) *cluster {
	return runFleet(o, seed, 300, 60, fate, share)
}

// runFleet lets the members make load calls a second in all. During the fault, the given share of
// the requests meets the fate.
func runFleet(o sim.Options, seed uint64, members int, load float64, fate sim.Fate, share float64) *cluster {
	c := &cluster{}
	c.World = sim.New(sim.Config{
		Seed: seed, Members: members, Strategy: sim.Murmuration(o),
		Services: []sim.ServiceConfig{{Load: load, Servers: []sim.ServerConfig{{Capacity: 1000}}}},
	})
	c.Run(faultFrom * time.Second)
	c.server().Fate = func(*sim.Member) sim.Fate {
		if c.FaultRand().Float64() < share {
			return fate
		}
		return sim.Queued
	}
	c.Run((faultUntil - faultFrom) * time.Second)
	c.server().Fate = nil
	c.Run(sim.DefaultDeadline)
	return c
}

// TestLargeFleetSharesOutage checks that 300 members send a failing server as little as a few do.
// The bounds apply to the mean of the seeds, because the arrivals are random.
func TestLargeFleetSharesOutage(t *testing.T) {
	testenv.SlowOnly(t, "takes two minutes")
	inBothConfigurations(t, testSharedOutage)
}

func testSharedOutage(t *testing.T, o sim.Options) {
	const seeds = 8
	for name, fate := range map[string]sim.Fate{"error": sim.Rejected, "refused": sim.Unreached, "hang": sim.Dropped} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var first, later, retries, refusedAfter float64
			for seed := range uint64(seeds) {
				c := runLargeFleet(o, seed+1, fate, 1)
				sent := func(from, to int) (n float64) {
					for _, inSecond := range c.count().Sent[from:to] {
						n += float64(inSecond)
					}
					return n
				}
				first += sent(faultFrom, faultFrom+5) / seeds
				later += sent(faultFrom+5, faultUntil) / (faultUntil - faultFrom - 5) / seeds
				retries += float64(c.server().Retried(faultFrom, faultUntil)) / seeds
				refusedAfter += c.count().Refusals(faultUntil+2, faultUntil+5) / seeds
			}
			t.Logf("%.0f requests in the first 5 s, then %.1f a second; %.0f retries; %.1f %% rejected from 2 s after the recovery", first, later, retries, 100*refusedAfter)
			if first > 120 || later > 4 || retries > 50 || refusedAfter > .02 {
				t.Error("want at most 120 requests, then 4 a second, 50 retries and 2 % rejected")
			}
		})
	}
}

func TestLargeFleetRetriesRandomFailures(t *testing.T) {
	testenv.SlowOnly(t, "simulates 300 members")
	t.Parallel()
	inBothConfigurations(t, func(t *testing.T, o sim.Options) {
		got := runLargeFleet(o, 1, sim.Rejected, .5).count().Goodput(faultFrom, faultUntil)
		if t.Logf("%.1f %% of the calls succeed", 100*got); got < .96 {
			t.Error("want 96 % at least")
		}
	})
}

// At 60 % errors, retries need nearly all tokens that the fleet earns, so the pool must discard few.
// Five attempts let 92 % of the calls succeed.
func TestFleetSpendsWhatItEarns(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	inBothConfigurations(t, func(t *testing.T, o sim.Options) {
		got := runFleet(o, 1, 60, 240, sim.Rejected, .6).count().Goodput(faultFrom, faultUntil)
		if t.Logf("%.1f %% of the calls succeed", 100*got); got < .88 {
			t.Error("want 88 % at least")
		}
	})
}
