package gossip

import (
	"strings"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// SuspendVariable is the environment variable that suspends every member that is started with it, as
// Suspend does. Empty, 0, false, no and off mean that it is not set. Resume ends it.
const SuspendVariable = "MURMURATION_SUSPEND"

func (c *cluster) Suspend() {
	if c.suspend(true) {
		c.cfg.Logger.Warn("gossip: the program has called Suspend, so this process follows local rules only, at least until it calls Resume")
	}
}

func (c *cluster) Resume() {
	if c.suspend(false) {
		c.cfg.Logger.Warn("gossip: the program has called Resume, so this process follows the cluster again, except where Config.Shadow, the Shadow of a service or an override prevents it")
	}
}

// suspend reports whether that changes anything.
func (c *cluster) suspend(on bool) (changed bool) {
	changed = c.suspended.Swap(on) != on
	for {
		is := c.suspended.Load()
		for _, s := range held(c, &c.services) {
			s.Shadow(upstream.ShadowBySwitch, is)
		}
		if c.suspended.Load() == is { // else somebody has changed it meanwhile
			return changed
		}
	}
}

// suspendedByEnvironment reports whether SuspendVariable says so. In doubt it does: whoever sets a
// switch for emergencies wants it to work.
func suspendedByEnvironment() bool {
	switch strings.ToLower(variable(SuspendVariable)) {
	case "", "0", "false", "no", "off":
		return false
	}
	return true
}

// applyShadow puts a new service into shadow mode if need be. The caller holds the lock.
func (c *cluster) applyShadow(s *upstream.Service) {
	s.Shadow(upstream.ShadowBySwitch, c.suspended.Load())
	s.Shadow(upstream.ShadowByCluster, c.cfg.Shadow)
	s.Shadow(upstream.ShadowByOrder, model.LocalRulesFor(c.orders.active(), s.Name()) != nil)
}

// applyShadowOrders follows operators' orders that turn shadow mode on or off.
func (c *cluster) applyShadowOrders() {
	for _, s := range held(c, &c.services) {
		s.Shadow(upstream.ShadowByOrder, model.LocalRulesFor(c.orders.active(), s.Name()) != nil)
	}
}

// shadowOf says in words why all services of this process are in shadow mode, or "" if they are not.
func (c *cluster) shadowOf() string {
	switch o := model.LocalRulesFor(c.orders.active(), model.AllServices); {
	case c.suspended.Load():
		return "this process follows local rules only, because the coordination was suspended by Suspend or " + SuspendVariable + "; to end that, call Resume, or restart without the variable"
	case c.cfg.Shadow:
		return "this process follows local rules only, because of Config.Shadow"
	case o != nil:
		return "this process follows local rules only, because of an override (" + o.String() + ")"
	}
	return ""
}
