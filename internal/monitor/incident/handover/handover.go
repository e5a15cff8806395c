// Package handover reads the records of incidents that members of a cluster hand to one that joins.
package handover

import (
	"encoding/json"
	"strings"
	"time"
	"unicode"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

const (
	longestText = 1 << 10   // in a record from another member, in bytes
	longestName = 128       // of a member, and of a record
	ahead       = time.Hour // how far another member's clock may be ahead
)

// Read reads what incident.Record.Hand has returned at another member. It returns nil for a record that makes no
// sense or is of a later version. Such a record could crowd out others, or trouble whoever prints it.
func Read(b []byte, now time.Time) *incident.Record {
	var r incident.Record
	if len(b) > incident.MaxHanded || json.Unmarshal(b, &r) != nil || r.Version < 1 || r.Version > incident.Version {
		return nil
	}
	r.Began, r.Ended, r.Course = r.Began.UTC(), r.Ended.UTC(), nil
	lasted := r.Ended.Sub(r.Began)
	if r.Began.Unix() <= 0 || lasted < 0 || r.Ended.After(now.Add(ahead)) {
		return nil
	}
	if !r.Decided.IsZero() {
		if r.Decided = r.Decided.UTC(); r.Decided.Before(r.Began) || r.Decided.After(r.Ended) {
			return nil
		}
	}
	for _, d := range []time.Duration{r.Dimmed, r.Recovery, r.BreakerOpen, r.Avoided} {
		if d < 0 || d > lasted {
			return nil
		}
	}
	e := &r.Evidence
	if r.LowestPhi < 0 || r.LowestPhi > 1 || r.Borrowed < 0 || e.Reporters < 0 || e.Window < 0 || e.Latency < 0 || e.Baseline < 0 || e.Demand < 0 {
		return nil
	}
	if coord.CheckName(r.Service) != nil || coord.CheckName(r.Endpoint) != nil || r.Member == "" || !strings.HasPrefix(r.ID, r.Member+"/") {
		return nil
	}
	if len(r.Override) > longestText || len(r.Because) > model.MaxBlames {
		return nil
	}
	for _, name := range []string{r.ID, r.Member, r.Zone, e.Steward, e.State} {
		if len(name) > longestName {
			return nil
		}
	}
	texts := []string{r.ID, r.Member, r.Zone, r.Service, r.Endpoint, r.Override, e.Steward, e.State}
	for _, b := range r.Because {
		texts = append(texts, b.Services...)
	}
	for _, text := range texts {
		if strings.ContainsFunc(text, unicode.IsControl) {
			return nil
		}
	}
	return &r
}
