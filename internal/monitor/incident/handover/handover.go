// Package handover decodes and validates the incident records that members of a cluster send to a
// joining member.
package handover

import (
	"encoding/json"
	"strings"
	"time"
	"unicode"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

const (
	maxTextBytes = 1 << 10   // of an override's description
	maxNameBytes = 128       // of IDs, names and states
	maxClockSkew = time.Hour // how far another member's clock may be ahead
)

// Read decodes a record that another member has encoded with incident.Record.Hand. It returns nil
// if the record is invalid or has a later version. Such a record could otherwise displace valid
// ones, or corrupt the output in which it is printed.
func Read(b []byte, now time.Time) *incident.Record {
	if len(b) > incident.MaxHandoverBytes {
		return nil
	}
	var r incident.Record
	if err := json.Unmarshal(b, &r); err != nil {
		return nil
	}
	if r.Version < 1 || r.Version > incident.Version {
		return nil
	}
	r.Began = r.Began.UTC()
	r.Ended = r.Ended.UTC()
	r.Course = nil
	lasted := r.Ended.Sub(r.Began)
	if r.Began.Unix() <= 0 || lasted < 0 || r.Ended.After(now.Add(maxClockSkew)) {
		return nil
	}
	if !r.Decided.IsZero() {
		r.Decided = r.Decided.UTC()
		if r.Decided.Before(r.Began) || r.Decided.After(r.Ended) {
			return nil
		}
	}
	for _, d := range []time.Duration{r.Dimmed, r.Recovery, r.BreakerOpen, r.Avoided} {
		if d < 0 || d > lasted {
			return nil
		}
	}
	if r.LowestPhi < 0 || r.LowestPhi > 1 {
		return nil
	}
	e := &r.Evidence
	if r.Borrowed < 0 || e.Reporters < 0 || e.Window < 0 || e.Latency < 0 || e.Baseline < 0 || e.Demand < 0 {
		return nil
	}
	if coord.CheckName(r.Service) != nil || coord.CheckName(r.Endpoint) != nil {
		return nil
	}
	if r.Member == "" || !strings.HasPrefix(r.ID, r.Member+"/") {
		return nil
	}
	if len(r.Override) > maxTextBytes || len(r.Because) > model.MaxBlames {
		return nil
	}
	for _, name := range []string{r.ID, r.Member, r.Program, r.Addr, r.Zone, e.Steward, e.State} {
		if len(name) > maxNameBytes {
			return nil
		}
	}
	texts := []string{r.ID, r.Member, r.Program, r.Addr, r.Zone, r.Service, r.Endpoint, r.Override, e.Steward, e.State}
	for _, b := range r.Because {
		texts = append(texts, b.Services...)
	}
	texts = append(texts, string(r.Culprit.Kind), r.Culprit.Endpoint)
	texts = append(texts, r.Culprit.Chain...)
	for _, text := range texts {
		if strings.ContainsFunc(text, unicode.IsControl) {
			return nil
		}
	}
	maskNames(&r)
	return &r
}

// maskNames removes the secrets from a record of an earlier release, which names an endpoint by its
// whole address.
func maskNames(r *incident.Record) {
	mask := func(name *string) {
		public := publicname.Of(r.Service, *name)
		r.Summary = strings.ReplaceAll(r.Summary, *name, public)
		*name = public
	}
	mask(&r.Endpoint)
	for i := range r.Callers.ServedBy {
		mask(&r.Callers.ServedBy[i])
	}
}
