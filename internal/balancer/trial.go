package balancer

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// The constants of trials.
const (
	mostlyAvoided = model.PhiFull / 4 * 3 // the share that goes elsewhere from which on the first attempts that an endpoint still gets are trials

	patienceTimes = 10 // the usual latency of the siblings
	patienceLeast = 50 * time.Millisecond
	patienceOfAge = 100 // the part of the time for which the endpoint has been avoided
)

// Patience returns how long an attempt may take that is a Trial: as long as the endpoint's siblings clearly never need,
// so that the caller hardly notices if the endpoint still hangs. limit is how long any other attempt may take, or 0 if
// that is not limited. The longer the endpoint has been avoided, the longer the trial may take, so that an endpoint which
// is slower than its siblings, or has to warm up, gets its chance.
func (t *Table) Patience(v View, endpoint int, limit time.Duration) time.Duration {
	usual := time.Duration(0)
	for _, i := range t.home {
		if i != endpoint && v.Avoid(i) == 0 {
			usual = max(usual, v.Latency(i))
		}
	}
	if usual == 0 {
		return limit
	}
	d := max(patienceTimes*usual, patienceLeast, v.AvoidedFor(endpoint)/patienceOfAge)
	if limit > 0 {
		d = min(d, limit)
	}
	return d
}
