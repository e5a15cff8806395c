package upstream

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

func TestCallsThatCanWaitProbeLess(t *testing.T) {
	advice := &model.Advice{Outage: model.Outage{State: model.Failing}}
	for _, tc := range []struct {
		name        string
		request     Request
		least, most int
	}{
		{"new calls", Request{}, 50, 65},
		{"calls whose wait is about to end", Request{Queued: true, Urgent: true}, 50, 65},
		{"calls that can wait", Request{Queued: true}, 20, 30},
	} {
		gate := probeGate{opened: time.Hour}
		probes := 0
		for age := time.Duration(0); age < 2*urgentProbePeriod; age += 10 * time.Millisecond {
			if gate.admits(gate.opened+age, advice, true, &tc.request, 0) {
				probes++
			}
		}
		if probes < tc.least || probes > tc.most {
			t.Errorf("%s: %d probes, want %d to %d", tc.name, probes, tc.least, tc.most)
		}
	}
}
