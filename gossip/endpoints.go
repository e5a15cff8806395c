package gossip

import (
	"cmp"
	"slices"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

func (c *cluster) Endpoints() []Endpoint {
	var all []Endpoint
	now := clock.Now()
	for _, s := range c.using() {
		for _, ep := range s.Endpoints() {
			a, w := ep.Advice(), ep.Window(now)
			e := Endpoint{
				Service: s.Name(), Name: ep.Name(), Opinion: Opinion{Phi: through(a, &w), Retries: a.RetryMode().String()}, DecidedBy: a.Source.String(),
				Override: a.Override, Routing: a.Routing, Fresh: a.Given().Fresh, OwnPathBroken: ep.OwnPathBroken(),
				Classes: a.Given().Cut.Told(), Surge: w.Surge, Window: int(w.Limit), UnderWay: w.UnderWay, Reason: reason(a, &w), Pushback: a.Pushback(now), Breaker: ep.Breaker(), Avoided: ep.Avoided(now), Speed: a.Given().Speed, Part: ep.Part(), Because: model.Most(ep.Because(now)),
			}
			if a.Shadow != nil {
				would := opinion(a.Shadow.Phi, a.Shadow.RetryMode())
				e.Shadow = &would
			}
			e.Override = cmp.Or(e.Override, a.RetriesOff)
			if e.Override != nil {
				e.DecidedBy = model.SourceOperator.String()
			}
			if a.Phi == model.PhiFull && e.Breaker == "closed" && ep.HasRoom(now, a, upstream.Asker{}) {
				e.Spill = 1
			}
			if a.InForce() {
				e.Evidence, e.Age = a.Evidence, max(now-a.AsOf, 0)
				e.Began, e.For = a.Began(now)
			}
			all = append(all, e)
		}
	}
	slices.SortFunc(all, func(a, b Endpoint) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Name, b.Name))
	})
	return all
}

// through returns the share of the first attempts that may go: as the cluster or an operator decides, or else this process's window.
func through(a *model.Advice, w *limiter.State) float64 {
	if a.Ordered() || a.Phi < model.PhiFull {
		return a.Phi.Float()
	}
	return w.Through
}

// reason returns what Endpoint.Reason is.
func reason(a *model.Advice, w *limiter.State) string {
	held := a.Binds() && a.Phi < model.PhiFull
	switch {
	case a.Ordered():
		return "an operator decides"
	case a.Outage.State == model.Failing:
		return "all attempts fail"
	case a.Source == model.SourceCluster && a.Phi == model.PhiFull && a.Mode == coord.RetryNone:
		return "refused for load"
	case w.Surge > 0:
		return "many calls at once"
	case a.Outage.Down(), w.Silent && w.Limit > 0, held && a.Evidence.Stalled():
		return "nobody is answered"
	case w.Through < 1, held:
		return "answers are late"
	}
	return "well"
}
