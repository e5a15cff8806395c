package gossip

import (
	"crypto/ed25519"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/internal/clock"
)

func (c *cluster) SetKeys(keys [][]byte) error {
	if c.keys == nil {
		if len(keys) == 0 {
			return nil
		}
		return &ConfigError{"Keys", "cannot be set while this member runs, because it was started without any and does not encrypt; restart all members with keys"}
	}
	if len(keys) == 0 {
		return &ConfigError{"Keys", "cannot be removed while this member runs, so it keeps those that it has; if there should be keys, check where they come from, otherwise restart all members without any"}
	}
	if faults := keyFaults(keys); len(faults) > 0 {
		return errors.Join(faults...)
	}
	own := keysOf(keys) // the caller may change its slices
	if c.keys.Set(clock.Now(), own) {
		c.cfg.Logger.Info("gossip: this member has been given other keys", "keys", len(own))
		c.tellAboutSelf()
	}
	return nil
}

func (c *cluster) SetOperators(operators []ed25519.PublicKey) error {
	if faults := operatorFaults(operators); len(faults) > 0 {
		return errors.Join(faults...)
	}
	c.orders.setOperators(operators)
	return nil
}

// chooseKey encrypts with the key that suits the live members best.
func (d *driver) chooseKey(now time.Duration) {
	if d.c.keys.Choose(now) {
		d.c.tellAboutSelf()
	}
}

// tellAboutSelf sends this member's changed metadata to the others.
func (c *cluster) tellAboutSelf() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.left || c.closed {
		return
	}
	c.background.Go(func() { _ = c.ml.Load().UpdateNode(leaveAtMost) }) // it is gossiped in any case; the error says that this takes longer
}
