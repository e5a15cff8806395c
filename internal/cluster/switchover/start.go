package switchover

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// This file finds the first Choice of a member (rules 1 and 5).

const (
	// JoinWait is how long a start may take before the status reports it as blocked.
	JoinWait = time.Second
	// MaxStart limits the wait for the first health checks. Without Config.OneWay it also limits
	// the wait for seeds, for peers that do not respond, and for a majority.
	MaxStart = 5 * time.Second
	// startChecks is how many checks in a row an entry must fail to be skipped at the start.
	startChecks = 2
)

// Consulted reports whether the member has learned its peers' Choice, or that they have none.
func (m *Machine) Consulted() bool { return m.joined || m.first }

// Ready reports whether calls may go to the active endpoint.
func (m *Machine) Ready() bool { return m.joined && (!m.config.OneWay || !m.choiceUnknown()) }

// mayBeFirst reports whether no other member is likely to have a Choice.
func (m *Machine) mayBeFirst(now time.Duration) bool {
	starting := 0
	for _, peer := range m.peers {
		if m.heard[peer].starting {
			starting++
		}
	}
	askedAll := !m.view.Searching && starting == len(m.peers) && (!m.siblings || m.heard[m.config.Self].starting)
	return askedAll && 2*(starting+1) > m.config.FleetSize || !m.config.OneWay && now-m.started >= MaxStart
}

// start makes the first Choice of a fleet, if that falls to this member: the first entry that passes
// its check. If none does, the check itself may be broken, and the first entry is used.
func (m *Machine) start(now time.Duration) {
	if !m.first {
		m.firstAt = now
	}
	if m.first = m.mayBeFirst(now); !m.first {
		return
	}
	to := 0
	for i, id := range m.ids {
		c := m.checks[id]
		if !m.view.Checks || c.passing || c.untested >= startChecks {
			to = i
			break
		}
		if c.failures < startChecks && now-m.firstAt < MaxStart {
			return
		}
	}
	m.joined = true
	if m.adopt(now, Choice{Active: m.endpoints[0], Server: m.ids[0].Server, Revision: 1, Backers: 1}, m.started); to > 0 {
		m.switchTo(now, to, Choice{Reason: model.SwitchFailure, By: model.SourceLocal, Backers: 1})
	}
}

// greet asks members that have not been heard from for their Choice and their list. It also asks
// one other member, because an unrelated one may have changed its list.
func (m *Machine) greet(now time.Duration) {
	var unheard []string
	for _, name := range m.peers {
		if _, heard := m.heard[name]; !heard {
			unheard = append(unheard, name)
		}
	}
	m.sendToSome(now, Join, unheard, maxGreetings)
	if len(m.peers) < len(m.members.Live) {
		m.sendToSome(now, Join, m.members.Live, 1)
	}
}
