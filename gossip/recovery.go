package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// maxQueuedRecoveries is the number of recoveries that can wait for the driver.
const maxQueuedRecoveries = 16

// recovery is a successful probe of an endpoint whose shared circuit breaker is open.
type recovery struct {
	service  string
	endpoint *upstream.Endpoint
}

// noteRecovery asks the driver to report a successful probe at once. It never blocks.
func (c *cluster) noteRecovery(service string, endpoint *upstream.Endpoint) {
	select {
	case c.recoveries <- recovery{service, endpoint}:
	default: // the next tick reports it
	}
}

// reportRecovery sends the endpoint's counters to its aggregators ahead of the next tick.
func (d *driver) reportRecovery(now time.Duration, r recovery) {
	samples := []member.Samples{{Service: r.service, Endpoints: []model.Sample{r.endpoint.Peek(now)}}}
	d.applyBetweenTicks(now, d.node.ReportRecovery(now, samples, d.trust()))
}
