package gossip

import (
	"cmp"
	"math/bits"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip/internal/roster"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
	"github.com/murmuration-go/murmuration/internal/model/dependence"
)

// This file publishes in the member's metadata what it has found about its failing calls. Every member
// derives the root causes from that. The members that call this process need it too, because they may get
// no response while it waits for a dependency.
//
// A member announces up to four findings, and only while calls fail or an endpoint is unhealthy. Calls
// that no request needs do not excuse their server; see tolerates.

const (
	// maxAnnouncers is about how many replicas of a program announce the same. In a large fleet all of
	// them find a fault at the same time, and each announcement goes to every member.
	maxAnnouncers = 16

	// announceInterval is the shortest time between two changes. It also suffices for one to spread.
	announceInterval = time.Second
)

// announcer is the driver's state for announcing findings.
type announcer struct {
	announcedAt time.Duration // when the metadata last changed
	announcing  bool          // it has findings
	waitsSince  time.Duration // since when there have been findings that are not announced; otherwise 0
}

// announceFindings updates the member's metadata if its findings have changed.
func (d *driver) announceFindings(now time.Duration) {
	a := &d.announcer
	if now-a.announcedAt < announceInterval {
		return
	}
	findings := d.watcher.endpoint.Findings()
	if !a.announcing { // Only a member that has announced a fault says when it has ended.
		findings = slices.DeleteFunc(findings, func(f culprit.Finding) bool { return !f.NamesCulprit() })
	}
	for i := range findings {
		if f := &findings[i]; f.Service != d.c.cfg.Program && f.NamesCulprit() {
			f.Tolerated = d.tolerates(now, f.Service)
		}
	}
	findings = append(findings, d.watcher.contradictions(now, &d.driverState)...)
	if len(findings) == 0 {
		a.waitsSince = 0
	} else if !a.announcing && !d.mayAnnounce(now, findings) {
		return
	}
	a.announcing = len(findings) > 0
	changed := d.c.delegate.updateMeta(func(m *roster.Meta) {
		m.Findings = roster.EncodeFindings(findings)
		m.Below = failingDependency(findings)
	})
	if changed {
		d.c.metadataChanged()
		a.announcedAt = now
	}
}

// tolerates reports whether the requests of this process do not depend on its failing calls to a service.
func (d *driver) tolerates(now time.Duration, service string) bool {
	s := d.used.Get(service)
	inBackground := s != nil && s.svc.OnlyInBackground() && dependence.Process.Serves()
	return inBackground || dependence.Process.Tolerates(now, service)
}

// mayAnnounce reports whether it is this member's turn to begin. The replicas of a program begin in waves
// of doubling size, until enough of them say the same. So any of them can report a fault that only it has.
func (d *driver) mayAnnounce(now time.Duration, findings []culprit.Finding) bool {
	a := &d.announcer
	a.waitsSince = cmp.Or(a.waitsSince, now)
	rank := 0
	for i := range d.members {
		if m := &d.members[i]; m.Program == d.c.cfg.Program && m.Name < d.c.name {
			rank++
		}
	}
	wave := bits.Len(uint(rank / maxAnnouncers))
	if now-a.waitsSince < time.Duration(wave)*announceInterval {
		return false
	}
	return wave == 0 || slices.ContainsFunc(findings, func(f culprit.Finding) bool {
		return d.watcher.rootCauses.announcers(d.c.cfg.Program, &f) < maxAnnouncers
	})
}

// failingDependency returns Meta.Below: the cause chain of the first finding that explains why the
// requests of this process fail.
func failingDependency(findings []culprit.Finding) string {
	for i := range findings {
		f := &findings[i]
		if f.Affected && !f.Tolerated && f.Culprit.Kind != inspect.CulpritNetworkPath {
			return causechain.Of(f.Path())
		}
	}
	return ""
}
