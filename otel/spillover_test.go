package otel_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// The span of a call whose last attempt spilled over records the reason, however the call ended.
// The call may have been throttled at its preferred endpoint, or have failed there before or after
// the cluster detected the problem.
func TestSpanOfASpilloverCall(t *testing.T) {
	known := model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: evidence, FreshVerdicts: 3}
	dims := known
	dims.AdmitRatio, dims.Tag = 0, 1
	const clusters = " evidence.age=0 evidence.failures=30 evidence.outcomes=40 evidence.reporters=5"
	for _, test := range []struct {
		home model.Advice
		errs []error
		want []string
	}{
		{dims, nil, []string{
			"murmuration.call attempt_count=1 decided_by=cluster diverted_from=a endpoint=b" + clusters + " phi=0 refused_endpoint=a service=svc",
			"  murmuration.attempt attempt=1 endpoint=b service=svc",
		}},
		{known, []error{errDown}, []string{
			"murmuration.call attempt_count=2 decided_by=cluster diverted_from=a endpoint=b" + clusters + " phi=1 service=svc",
			"  murmuration.attempt error.type=_OTHER attempt=1 endpoint=a service=svc Error",
			"  murmuration.attempt attempt=2 endpoint=b service=svc",
		}},
		{model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3}, []error{errDown, coded(14)}, []string{
			"murmuration.call attempt_count=3 endpoint=a service=svc", // the endpoint that the call has returned to
			"  murmuration.attempt error.type=_OTHER attempt=1 endpoint=a service=svc Error",
			"  murmuration.attempt error.type=UNAVAILABLE attempt=2 endpoint=b service=svc rpc.response.status_code=UNAVAILABLE rpc.status_code=UNAVAILABLE Error",
			"  murmuration.attempt attempt=3 endpoint=a service=svc token=held",
		}},
		{model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3}, []error{errDown}, []string{
			"murmuration.call attempt_count=2 decided_by=local diverted_from=a endpoint=b" +
				" evidence.age=0 evidence.failures=1 evidence.outcomes=1 evidence.reporters=1 phi=1 service=svc",
			"  murmuration.attempt error.type=_OTHER attempt=1 endpoint=a service=svc Error",
			"  murmuration.attempt attempt=2 endpoint=b service=svc",
		}},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			l := newLab(t)
			cluster := advised{clustertest.Of(upstream.NewService("svc"))}
			g := l.group(func(c *failover.Config) { c.Cluster = cluster }, "a", "b")
			test.home.AsOf = clock.Now()
			cluster.publish("a", test.home)
			cluster.publish("b", model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3})
			_ = g.Do(t.Context(), inSequence(test.errs...))
			wantLines(t, l.spans(), test.want...)
		})
	}
}
