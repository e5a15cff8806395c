package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/proxy"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// event records an injected fault.
type event struct {
	At   float64 `json:"at_s"`
	What string  `json:"what"`
}

// kind is a kind of fault. draw chooses its parameters at random, and returns a description and a
// function that injects it. That function returns one that ends the fault, or nil if it is already
// over.
type kind struct {
	name string
	draw func(f *fleet, rng *rand.Rand) (what string, begin func(context.Context) (end func(), err error))
}

var kinds = []kind{
	{"latency", toProxies(func(rng *rand.Rand) (proxy.Fault, string) {
		d := time.Duration(20+rng.IntN(680)) * time.Millisecond
		return proxy.Fault{Delay: d}, fmt.Sprintf("delayed by %v", d)
	})},
	{"resets", toProxies(func(rng *rand.Rand) (proxy.Fault, string) {
		share := .02 + .5*rng.Float64()
		return proxy.Fault{Reset: share}, fmt.Sprintf("%.0f %% of chunks reset", 100*share)
	})},
	{"stall", toProxies(func(*rand.Rand) (proxy.Fault, string) { return proxy.Fault{Stall: proxy.Always}, "stalled" })},
	{"refusals", toProxies(func(*rand.Rand) (proxy.Fault, string) { return proxy.Fault{Refuse: true}, "connections refused" })},
	{"errors", func(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
		failing, name := f.zones, "all zones fail" // Without a healthy zone, only retries can help.
		if rng.IntN(2) == 0 {
			z := pick(rng, f.zones)
			failing, name = []*zone{z}, "zone "+z.name+" fails"
		}
		percent := 3 + rng.Uint32N(pick(rng, []uint32{20, 98}))
		set := func(percent uint32) {
			for _, z := range failing {
				z.setErrorRatio(float64(percent) / 100)
			}
		}
		return fmt.Sprintf("%s %d %%", name, percent), func(context.Context) (func(), error) {
			set(percent)
			return func() { set(0) }, nil
		}
	}},
	{"loss", func(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
		share := .05 + .45*rng.Float64()
		return fmt.Sprintf("gossip loses %.0f %%", 100*share), func(context.Context) (func(), error) {
			f.network.Lose(share)
			return func() { f.network.Lose(0) }, nil
		}
	}},
	{"delay", func(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
		most := time.Duration(50+rng.IntN(750)) * time.Millisecond
		return fmt.Sprintf("gossip delayed by up to %v", most), func(context.Context) (func(), error) {
			f.network.Delay(0, most)
			return func() { f.network.Delay(0, 0) }, nil
		}
	}},
	{"repeats", func(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
		share := .1 + .9*rng.Float64()
		return fmt.Sprintf("gossip repeats %.0f %%", 100*share), func(context.Context) (func(), error) {
			f.network.Repeat(share)
			return func() { f.network.Repeat(0) }, nil
		}
	}},
	{"split", func(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
		away := some(rng, f.permanent(), 1+rng.IntN(f.settings.members-1))
		return fmt.Sprintf("gossip cut between %d members and the rest", len(away)), func(context.Context) (func(), error) {
			f.network.Split(f.ports(away)...)
			return func() { f.network.Split() }, nil
		}
	}},
	{"crash", func(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
		dead := some(rng, f.permanent(), 1+rng.IntN(max(f.settings.members/3, 1)))
		return fmt.Sprintf("%d members crash", len(dead)), func(ctx context.Context) (func(), error) {
			for _, s := range dead {
				f.stop(s, (*member).crash)
			}
			return func() {
				for _, s := range dead {
					f.restart(ctx, s)
				}
			}, nil
		}
	}},
	{"join", func(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
		n, crash := 1+rng.IntN(spareSlots), rng.IntN(2) == 0
		how, leaves := (*member).leave, "leave"
		if crash {
			how, leaves = (*member).crash, "crash"
		}
		return fmt.Sprintf("%d members join, and %s later", n, leaves), func(ctx context.Context) (func(), error) {
			var more []*slot
			for i := range n {
				s := f.add(f.zones[i%2].name)
				more = append(more, s)
				f.restart(ctx, s)
			}
			return func() {
				for _, s := range more {
					f.stop(s, how)
				}
				f.mu.Lock()
				f.slots = f.slots[:f.settings.members]
				f.mu.Unlock()
			}, nil
		}
	}},
	{"rollout", func(f *fleet, _ *rand.Rand) (string, func(context.Context) (func(), error)) {
		return "all are restarted one by one", func(ctx context.Context) (func(), error) { f.roll(ctx); return nil, nil }
	}},
	{"rotation", func(f *fleet, _ *rand.Rand) (string, func(context.Context) (func(), error)) {
		return "the key is replaced", func(ctx context.Context) (func(), error) { f.rotate(ctx); return nil, nil }
	}},
	{"override", override},
}

func pick[T any](rng *rand.Rand, l []T) T { return l[rng.IntN(len(l))] }

// some returns n random elements of l.
func some[T any](rng *rand.Rand, l []T, n int) []T {
	l = slices.Clone(l)
	rng.Shuffle(len(l), func(i, j int) { l[i], l[j] = l[j], l[i] })
	return l[:n]
}

// permanent returns the slots that exist for the whole run.
func (f *fleet) permanent() []*slot { return f.all()[:f.settings.members] }

func (f *fleet) ports(slots []*slot) (l []int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range slots {
		var port int
		if _, err := fmt.Sscanf(s.addr[strings.LastIndexByte(s.addr, ':'):], ":%d", &port); err == nil {
			l = append(l, port)
		}
	}
	return l
}

// toProxies returns a fault of the connections to one or all services of a zone.
func toProxies(what func(*rand.Rand) (proxy.Fault, string)) func(*fleet, *rand.Rand) (string, func(context.Context) (func(), error)) {
	return func(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
		z, at := pick(rng, f.zones), rng.IntN(len(services)+1)
		affected := services
		if at < len(services) {
			affected = services[at : at+1]
		}
		t, name := what(rng)
		set := func(t proxy.Fault) {
			for _, s := range affected {
				z.proxies[s].Set(t)
			}
		}
		return fmt.Sprintf("%s in zone %s %s", strings.Join(affected, ", "), z.name, name), func(context.Context) (func(), error) {
			set(t)
			return func() { set(proxy.Fault{}) }, nil
		}
	}
}

// inject applies one to three faults at once for a random time, and returns their descriptions.
func (f *fleet) inject(ctx context.Context, rng *rand.Rand) (events []event) {
	var whats []string
	var begins []func(context.Context) (func(), error)
	for _, k := range some(rng, kinds, 1+rng.IntN(3)) {
		what, begin := k.draw(f, rng)
		whats, begins = append(whats, what), append(begins, begin)
		events = append(events, event{At: time.Since(f.began).Seconds(), What: what})
	}
	under := strings.Join(whats, "; ")
	lasts := time.Duration(3000+rng.IntN(10000)) * time.Millisecond
	f.setActiveFaults(under)
	f.note("for %v: %s", lasts, under)
	var ends []func()
	var mu sync.Mutex
	var work sync.WaitGroup
	for _, begin := range begins {
		work.Go(func() { // Slow injections run concurrently with the others.
			end, err := begin(ctx)
			if err != nil && ctx.Err() == nil {
				f.violate("a fault could not be injected: %v", err)
			}
			mu.Lock()
			defer mu.Unlock()
			if end != nil {
				ends = append(ends, end)
			}
		})
	}
	_ = testbed.Sleep(ctx, lasts)
	work.Wait()
	for _, end := range ends {
		end()
	}
	f.setActiveFaults("after: " + under)
	return events
}

func (f *fleet) setActiveFaults(what string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.activeFaults = what
}
