package failover

import (
	"slices"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/routing"
)

// This file lets outlier detection eject a pod that sheds load with 429, as far as its siblings can take
// its calls.

// sheddingShare is the share of errors from which an endpoint's 429s count as load shedding. Fewer may
// concern one customer, and ejection would then move many calls that the endpoint serves.
const sheddingShare = 0.55

// addOutlierEvidence records the outcome by which outlier detection compares t with its siblings. Load
// shedding counts as a failure only there, so it costs nothing if all of them shed alike.
func (t *target) addOutlierEvidence(o *outcome, r *attempts.Result) {
	if o.Failed() {
		t.blamedForShedding.Store(false)
	}
	if !r.Mark.Throttled || !t.shedsAlone() {
		t.outcomes.Add(o.Outcome, o.took)
		return
	}
	if t.outcomes.EjectedShare() == 0 { // Otherwise the cause of its ejection is settled.
		t.blamedForShedding.Store(true)
	}
	t.outcomes.Add(model.Failure, o.took)
}

// shedsAlone reports whether a 429 of t is load shedding. If another endpoint throttles too, the 429s may
// be meant for one customer, who would get them anywhere.
func (t *target) shedsAlone() bool {
	if t.history.Calls.ErrorShare() < sheddingShare {
		return false
	}
	return !t.routing().AnyOther(&t.history, func(other routing.Endpoint) bool { return other.History().Outcomes.KeepsThrottling() })
}

// throttlesDisplacedCalls reports whether t keeps throttling while a sibling is ejected for load shedding.
// That sibling must then get its calls back. A pod that is ejected for real failures must not, because t
// may be throttling only one customer.
func (r *endpointTable) throttlesDisplacedCalls(t *target) bool {
	if !t.Evidence.KeepsThrottling() {
		return false
	}
	return slices.ContainsFunc(r.targets, func(other *target) bool {
		return other != t && other.blamedForShedding.Load() && other.outcomes.EjectedShare() > 0
	})
}
