package aggregator

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Decision is what a steward decides about an endpoint, and the evidence for it.
type Decision struct {
	Phi       model.Phi
	Mode      coord.Mode
	State     wire.State
	Outage    model.Outage
	Why       Why         // the reason for Phi
	Mix       model.Mix   // how first attempts spread over the classes
	Back      model.Share // share of the first attempts to hold back although Phi is 1, those of the lowest classes first
	Target    uint16      // the server that this is about, where reporters call different ones; else 0
	L0        time.Duration
	SlowFrom  time.Duration
	Demand    float64 // first attempts that callers wanted to send, per second; without silent members
	Reporters int     // members heard in the last 5 s; in trouble, those heard last; 1 while dimmed by an only reporter
	Failures  uint64  // failed attempts in the last Window
	Outcomes  uint64
	Silent    uint64        // of Failures, those that took long, mostly because there was no answer in time
	Latency   time.Duration // mean latency of the successes in the last Window
	Window    time.Duration // two ticks; longer if the endpoint is in trouble and no attempt has ended lately
	Failing   int           // members that have seen an attempt fail in the last two ticks
	Pushback  time.Duration // how long retries must wait
	Grant     float64       // retries that each first attempt may earn; 0: the usual ratio
	Patience  time.Duration // the restriction is only for members whose attempts may not take much longer; 0: for all
}
