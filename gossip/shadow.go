package gossip

import (
	"strings"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// suspendVariable is the environment variable that makes a member start suspended; see Suspend.
const suspendVariable = "MURMURATION_SUSPEND"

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

// suspend sets the suspended state of all services, and reports whether it has changed.
func (c *cluster) suspend(on bool) (changed bool) {
	changed = c.suspended.Swap(on) != on
	for {
		is := c.suspended.Load()
		for _, s := range held(c, &c.services) {
			s.Shadow(upstream.ShadowBySwitch, is)
		}
		if c.suspended.Load() == is { // otherwise a concurrent call has changed it
			return changed
		}
	}
}

// suspendedByEnvironment reports whether suspendVariable is set. Unknown values count as set,
// because an emergency switch should not fail on a typo.
func suspendedByEnvironment() bool {
	switch strings.ToLower(getenv(suspendVariable)) {
	case "", "0", "false", "no", "off":
		return false
	}
	return true
}

// applyShadow puts a new service into shadow mode if need be. The caller holds the lock.
func (c *cluster) applyShadow(s *upstream.Service) {
	s.Shadow(upstream.ShadowBySwitch, c.suspended.Load())
	s.Shadow(upstream.ShadowByCluster, c.cfg.Shadow)
	s.Shadow(upstream.ShadowByOverride, model.LocalRulesFor(c.overrides.active(), s.Name()) != nil)
}

// applyShadowOverrides turns shadow mode on or off according to the LocalRules overrides.
func (c *cluster) applyShadowOverrides() {
	for _, s := range held(c, &c.services) {
		s.Shadow(upstream.ShadowByOverride, model.LocalRulesFor(c.overrides.active(), s.Name()) != nil)
	}
}

// shadowReason describes why all services of this process are in shadow mode, or returns "" if they
// are not.
func (c *cluster) shadowReason() string {
	switch o := model.LocalRulesFor(c.overrides.active(), model.AllServices); {
	case c.suspended.Load():
		return "this process follows local rules only, because the coordination was suspended by Suspend or " + suspendVariable + "; to end that, call Resume, or restart without the variable"
	case c.cfg.Shadow:
		return "this process follows local rules only, because of Config.Shadow"
	case o != nil:
		return "this process follows local rules only, because of an override (" + o.String() + ")"
	}
	return ""
}
