package gossip

import (
	"cmp"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip/membership"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// A cluster knows endpoints by their public names; see package publicname. This file has the two
// views of it: the program reads the names that it has configured, and the console reads no secret.

// programView is the implementation behind the result of Join.
type programView struct{ *cluster }

// CoordPublic returns the view for the console.
func (v programView) CoordPublic() *Cluster { return membership.Of(publicView(v)) }

// givenNames returns the translation of public names to those of the program.
func (v programView) givenNames() model.Renamer {
	type key struct{ service, endpoint string }
	given := map[key]string{}
	for _, s := range v.openServices() {
		for _, e := range s.Endpoints() {
			if name := e.GivenName(); name != e.Name() {
				given[key{s.Name(), e.Name()}] = name
			}
		}
	}
	return func(service, endpoint string) string { return cmp.Or(given[key{service, endpoint}], endpoint) }
}

func (v programView) Services() []ServiceStatus {
	rename := v.givenNames()
	return edited(v.cluster.Services(), func(s *ServiceStatus) { *s = rename.Status(*s) })
}

func (v programView) Endpoints() []Endpoint {
	rename := v.givenNames()
	all := edited(v.cluster.Endpoints(), func(e *Endpoint) { e.Name = rename(e.Service, e.Name) })
	sortEndpoints(all)
	return all
}

func (v programView) Decisions(n int) []Decision {
	rename := v.givenNames()
	return edited(v.cluster.Decisions(n), func(d *Decision) { d.Endpoint = rename(d.Service, d.Endpoint) })
}

func (v programView) Verdicts() []Verdict {
	rename := v.givenNames()
	return edited(v.cluster.Verdicts(), func(x *Verdict) { x.Endpoint = rename(x.Service, x.Endpoint) })
}

func (v programView) History(service string, since time.Time) History {
	rename := v.givenNames()
	h := v.cluster.History(service, since)
	h.Series = edited(h.Series, func(s *Series) { s.Endpoint = rename(s.Service, s.Endpoint) })
	return h
}

// publicView masks the names that the cluster holds as it has received them: those in signed
// overrides, and the entries of active/passive groups.
type publicView struct{ *cluster }

var toPublic = model.Renamer(publicname.Of)

func (v publicView) Active() []Active {
	return edited(v.cluster.Active(), func(a *Active) { *a = toPublic.Active(*a) })
}

func (v publicView) Endpoints() []Endpoint {
	return edited(v.cluster.Endpoints(), func(e *Endpoint) {
		e.Override = toPublic.Override(e.Override)
		e.Routing = toPublic.Override(e.Routing)
	})
}

func (v publicView) Decisions(n int) []Decision {
	return edited(v.cluster.Decisions(n), func(d *Decision) { d.Decision = toPublic.Decision(d.Service, d.Decision) })
}

func (v publicView) Overrides() []Override {
	return edited(v.cluster.Overrides(), func(o *Override) { *o = *toPublic.Override(o) })
}

func (v publicView) PlaceOverride(signed []byte) (Override, error) {
	o, err := v.cluster.PlaceOverride(signed)
	return *toPublic.Override(&o), err
}

// edited returns a copy of a list in which edit has changed each element.
func edited[T any](list []T, edit func(*T)) []T {
	list = slices.Clone(list)
	for i := range list {
		edit(&list[i])
	}
	return list
}
