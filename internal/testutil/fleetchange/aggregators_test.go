package fleetchange

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// A quiet fleet loses its aggregators just as a hang ends. Their last admit ratio must fade once their
// verdicts have expired. All gossip is lost, because after a crash new aggregators would end the
// throttling at a random time.
func TestLostAggregatorsDoNotProlongThrottling(t *testing.T) {
	testenv.ThoroughOnly(t)
	hung := fault{hang, 6 * time.Second, 5 * time.Second}
	faded := hung.ends() + 10*time.Second // Verdicts last for 5 s, and the ratio then doubles each second.
	var later tally
	inFleet(t, 1, cluster, func(f *fleet) {
		f.failFast = true // Waiting would hide that a call is refused.
		f.deadline = time.Second
		f.serve("a", 200, 50*time.Millisecond, hung)
		replicas := f.startHealthy(12)
		f.begin()
		f.send(traffic{id: 1, rate: 15, to: faded + 4*time.Second, callers: always(replicas...), tally: &later, countedFrom: faded})

		time.Sleep(hung.ends())
		if ratio := replicas[0].group.Explain().Endpoints[0].AdmitRatio; ratio > 0.5 {
			t.Errorf("the admit ratio is %.2f at the end of the hang", ratio)
		}
		f.network.block(func(_, _ string) bool { return true })
	})
	if later.failed > 0 {
		t.Errorf("10 s after the hang, %v", &later)
	}
}
