package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// restart starts a member in a slot. It retries, because the port may be busy briefly.
func (f *fleet) restart(ctx context.Context, s *slot) {
	var err error
	for range 20 {
		if err = f.start(ctx, s); err == nil || ctx.Err() != nil {
			return
		}
		time.Sleep(50 * time.Millisecond)
	}
	f.violate("a member does not start: %v", err)
}

// roll restarts the running members one by one.
func (f *fleet) roll(ctx context.Context) {
	f.rolling.Lock()
	defer f.rolling.Unlock()
	for _, s := range f.all() {
		f.mu.Lock()
		here := s.member != nil
		f.mu.Unlock()
		if !here || ctx.Err() != nil {
			continue
		}
		f.stop(s, (*member).leave)
		f.restart(ctx, s)
	}
}

// rotate rotates the gossip key. One rollout adds the new key; once all members use it, a second
// rollout removes the old one. Members get their keys only at start.
func (f *fleet) rotate(ctx context.Context) {
	old, next := f.currentKeys()[0], newKey()
	was := f.keyInUse()
	f.setKeys(next, old)
	f.roll(ctx)
	for began := time.Now(); f.keyInUse() == "" || f.keyInUse() == was; {
		if time.Since(began) > keyWithin {
			f.violate("%v after the last restart not all use the new key", keyWithin)
			return
		}
		if testbed.Sleep(ctx, 250*time.Millisecond) != nil {
			return // All members keep both keys.
		}
	}
	f.setKeys(next)
	f.roll(ctx)
}

// keyWithin is the time after a rollout by which all members must use its key.
const keyWithin = 30 * time.Second

// keyInUse returns the fingerprint of the key that all members encrypt with, or "" if they differ.
func (f *fleet) keyInUse() string {
	key := ""
	for _, m := range f.running() {
		if k := m.cluster.Health().Key; key == "" || k == key {
			key = k
		} else {
			return ""
		}
	}
	return key
}

// override places a random override. In half of the cases, it revokes it before it expires.
func override(f *fleet, rng *rand.Rand) (string, func(context.Context) (func(), error)) {
	o := gossip.Override{Kind: gossip.Freeze + gossip.OverrideKind(rng.IntN(int(gossip.RetriesOff))), Service: pick(rng, services), Author: "soak", Reason: "by chance"}
	if o.Kind.OneEndpoint() || rng.IntN(2) == 0 {
		o.Endpoint = o.Service + "-" + pick(rng, f.zones).name
	}
	life, revoked := time.Duration(4+rng.IntN(17))*time.Second, rng.IntN(2) == 0
	here, there := rng.Uint32(), rng.Uint32()
	what := fmt.Sprintf("override %v of %s %s for %v", o.Kind, o.Service, o.Endpoint, life)
	return what, func(context.Context) (func(), error) {
		o.Issued = time.Now()
		o.Expires = o.Issued.Add(life)
		placed, err := f.place(o, here)
		if err != nil || !revoked {
			return nil, err
		}
		return func() {
			if time.Now().After(placed.Expires.Add(-2 * time.Second)) {
				return // It is about to expire.
			}
			if _, err := f.place(placed.Revocation("soak", "enough", time.Now()), there); err != nil {
				f.violate("revoking %v: %v", &placed, err)
			}
		}, nil
	}
}

// place signs an override and places it at a member.
func (f *fleet) place(o gossip.Override, at uint32) (gossip.Override, error) {
	signed, err := gossip.SignOverride(f.operator, cluster, o)
	if err != nil {
		return o, err
	}
	living := f.running()
	return living[int(at)%len(living)].cluster.PlaceOverride(signed)
}
