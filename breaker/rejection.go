package breaker

import "github.com/murmuration-go/murmuration/internal/attempts"

func init() { attempts.DescribeRejection = describeRejection }

// describeRejection implements attempts.DescribeRejection.
func describeRejection(err error) (attempts.Kind, attempts.Refusal) {
	e, ok := attempts.FindError[*OpenError](err)
	if !ok {
		return attempts.Invalid, attempts.Refusal{}
	}
	byCluster := e.Source == SourceCluster
	r := attempts.Refusal{
		Partial: e.Phi > 0, AtLimit: e.Window > 0, Configured: e.configured,
		ForLatency: e.Window > 0 || byCluster && e.Evidence.Late(), Stalled: byCluster && e.Evidence.Stalled(),
	}
	switch {
	case e.Source == SourceOperator:
		return attempts.Overridden, r
	case e.Outage:
		return attempts.SharedOpen, r
	case e.Surge:
		return attempts.Spike, r
	case byCluster, r.AtLimit, e.Spillover > 0:
		return attempts.Limited, r
	}
	return attempts.Open, r
}
