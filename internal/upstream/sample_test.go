package upstream

import (
	"math/rand/v2"
	"reflect"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// Goroutines read and write at the same time. Totals must never fall, no outcome may show
// before its send, and in the end every count must be there.
func TestSampleLosesNothing(t *testing.T) {
	const writers, calls = 4, 3000
	e := NewService("svc").Endpoint("a")
	type sums struct{ demand, ok, slow, fast, retries, retriesOK, us uint64 }
	var want [writers]sums
	var writing sync.WaitGroup
	for w := range writers {
		writing.Go(func() {
			r, sum := rand.New(rand.NewPCG(7, uint64(w))), &want[w]
			for range calls {
				a := e.Advice()
				spread := r.Uint32()
				retry := r.IntN(4) == 0
				if !retry {
					e.CountDemand(spread)
					sum.demand++
				}
				o, took := model.Outcome(r.IntN(4)), time.Duration(r.IntN(900))*time.Millisecond
				e.Send(a, time.Second, retry, spread).End(o, took)
				switch {
				case o == model.Neutral:
					continue
				case o == model.Success:
					sum.ok++
					sum.us += uint64(took.Microseconds())
				case o == model.Slow || took > time.Second/2:
					sum.slow++
				default:
					sum.fast++
				}
				if retry {
					sum.retries++
					if o == model.Success {
						sum.retriesOK++
					}
				}
			}
		})
	}
	stop, read := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(read)
		var last model.Totals
		for tag := uint64(1); ; tag++ {
			s := e.Sample()
			if tot := s.Totals; tot.OK < last.OK || tot.OKLatency < last.OKLatency || tot.FailSlow < last.FailSlow ||
				tot.FailFast < last.FailFast || tot.Demand < last.Demand || tot.Retries < last.Retries {
				t.Errorf("totals fell from %+v to %+v", last, tot)
			}
			last = s.Totals
			if tag%64 == 0 {
				e.Publish(model.Advice{AdmitRatio: model.AdmitAll, Tag: tag})
			}
			select {
			case <-stop:
				return
			default:
			}
		}
	}()
	writing.Wait()
	close(stop)
	<-read

	var sum sums
	for _, w := range want {
		sum.demand += w.demand
		sum.ok += w.ok
		sum.slow += w.slow
		sum.fast += w.fast
		sum.retries += w.retries
		sum.retriesOK += w.retriesOK
		sum.us += w.us
	}
	got := e.Sample().Totals
	if want := (model.Totals{
		Demand: sum.demand, OK: sum.ok, OKLatency: time.Duration(sum.us) * time.Microsecond,
		FailSlow: sum.slow, FailFast: sum.fast, Retries: sum.retries, RetriesOK: sum.retriesOK,
	}); got != want {
		t.Errorf("totals are %+v, want %+v", got, want)
	}
}

func TestTaggedCountsBelongToTheirTag(t *testing.T) {
	e := NewService("svc").Endpoint("a")
	old := e.Send(e.Advice(), 0, false, 0)
	e.Send(e.Advice(), 0, false, 0).End(model.Success, time.Millisecond)
	if got, want := e.Sample().TaggedSent, uint64(2); got != want {
		t.Fatalf("tagged counts are %+v, want %+v", got, want)
	}

	e.Publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryRatio}) // the same tag
	if got := e.Sample().TaggedSent; got != 2 {
		t.Errorf("%d sent after publishing under the same tag, want 2", got)
	}
	e.Publish(model.Advice{AdmitRatio: model.RatioOf(.5), Tag: 1})
	if got := e.Sample(); got.TaggedSent != 0 || got.AdmitRatio != model.RatioOf(.5) {
		t.Errorf("after a new tag the sample is %+v", got)
	}
	old.End(model.Failure, 0) // evidence from before the change
	if got := e.Sample(); got.TaggedSent != 0 || got.Totals.FailFast != 1 {
		t.Errorf("after a late outcome the sample is %+v", got)
	}
	e.Send(e.Advice(), 0, false, 0).End(model.Neutral, 0)
	if got := e.Sample().TaggedSent; got != 0 {
		t.Errorf("a neutral outcome left %+v", got)
	}
}

// TestGrounds checks that a sample carries the evidence for the cluster's admit ratio, and the
// period that it covers. A ratio set by an override has no evidence.
func TestGrounds(t *testing.T) {
	e := NewService("svc").Endpoint("a")
	why := inspect.Evidence{Failures: 30, Outcomes: 40, Window: time.Second, Latency: time.Millisecond}
	at := clock.Now()
	for _, c := range []struct {
		phi  model.Ratio
		by   inspect.Source
		want model.Grounds
	}{
		{model.RatioOf(.5), inspect.SourceCluster, model.Grounds{Failures: 30, Outcomes: 40, Window: 4 * time.Second, Latency: time.Millisecond}},
		{model.AdmitAll, inspect.SourceCluster, model.Grounds{}},
		{model.RatioOf(.5), inspect.SourceOperator, model.Grounds{}},
	} {
		e.Publish(model.Advice{AdmitRatio: c.phi, Mode: inspect.RetryNone, Source: c.by, AsOf: at, Evidence: why})
		if got := e.SampleAt(at + 3*time.Second).Grounds; got != c.want {
			t.Errorf("phi %d by %v: %+v, want %+v", c.phi, c.by, got, c.want)
		}
	}
}

func TestNilEndpointCountsNothing(t *testing.T) {
	var e *Endpoint
	e.CountDemand(1)
	e.Send(e.Advice(), time.Second, true, 3).End(model.Success, time.Second)
	Attempt{}.End(model.Failure, 0)
	if a := e.Advice(); a.InForce() || a.Coordinated() {
		t.Errorf("the advice of no cluster is %+v", a)
	}
}

// All methods must work on a nil Endpoint, which stands for "no cluster".
func TestNilEndpoint(t *testing.T) {
	e := reflect.ValueOf((*Endpoint)(nil))
	for i := range e.NumMethod() {
		name, method := e.Type().Method(i).Name, e.Method(i)
		var args []reflect.Value
		for j := range method.Type().NumIn() {
			args = append(args, reflect.Zero(method.Type().In(j)))
			if method.Type().In(j) == reflect.TypeFor[*evidence.Facts]() { // It receives the result.
				args[j] = reflect.ValueOf(new(evidence.Facts))
			}
		}
		func() {
			defer func() {
				if v := recover(); v != nil {
					t.Errorf("%s panics: %v", name, v)
				}
			}()
			method.Call(args)
		}()
	}
}
