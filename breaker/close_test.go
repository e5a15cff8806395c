package breaker_test

import (
	"context"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

// TestClose checks that a breaker holds its endpoint until it is closed. Afterwards, calls
// in progress continue, and new ones follow local rules once the endpoint is forgotten.
func TestClose(t *testing.T) {
	c := newCluster()
	first, second := breaker.New("a", in(c)), breaker.New("a", in(c))
	e := c.Service.Endpoints()[0]
	e.Publish(model.Advice{Mode: inspect.RetryNone, Source: inspect.SourceCluster})
	first.Close()
	first.Close() // does not close the second
	c.Service.Forget(clock.Now())
	if len(c.Service.Endpoints()) != 1 || first.State() != breaker.Open || times(1, first, nil) != 0 {
		t.Fatal("the endpoint was forgotten, though it is in use")
	}
	e.Publish(model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3})
	if err := second.Do(t.Context(), func(context.Context) error {
		second.Close()
		c.Service.Forget(clock.Now())
		return nil
	}); err != nil {
		t.Error(err)
	}
	if len(c.Service.Endpoints()) != 0 {
		t.Error("the endpoint is kept, though all its breakers are closed")
	}
	if ran := times(20, first, errDown); ran != row || first.State() != breaker.Open {
		t.Errorf("%d of 20 calls that fail went by local rules", ran)
	}
	breaker.New("a", breaker.Config{}).Close() // without a cluster
}

// TestCloseWithdrawsBreakerState checks that the cluster sees the state of the breakers in use, not
// that of a closed one, whether it was created earlier or later. Once all are closed, it sees the
// last one.
func TestCloseWithdrawsBreakerState(t *testing.T) {
	c := newCluster()
	first, second := breaker.New("a", in(c)), breaker.New("a", in(c))
	e := c.Service.Endpoints()[0]
	times(20, second, errDown)
	if e.Breaker() != "open" {
		t.Fatalf("the breaker that fails is %s", e.Breaker())
	}
	second.Close()
	if e.Breaker() != "closed" {
		t.Errorf("%s, as the breaker that is closed was", e.Breaker())
	}
	times(20, first, errDown)
	first.Close()
	if e.Breaker() != "open" {
		t.Errorf("%s, and the last breaker was open in the end", e.Breaker())
	}
	third := breaker.New("a", in(c))
	defer third.Close()
	if e.Breaker() != "closed" {
		t.Errorf("%s, and the only breaker in use is new", e.Breaker())
	}
}

// TestCloseWithdrawsPlace checks that a closed group does not leave its view of an endpoint behind,
// such as another server under the same name. The cluster would assign the process to the wrong
// environment.
func TestCloseWithdrawsPlace(t *testing.T) {
	c := newCluster()
	lasting, brief := breaker.New("a", in(c)), breaker.New("a", in(c))
	defer lasting.Close()
	e := c.Service.Endpoints()[0]
	at := func(target uint16) {
		t.Helper()
		if p := e.Sample().Place; p.Target != target {
			t.Errorf("target %d, want %d", p.Target, target)
		}
	}
	at(0)
	breaker.RecordOf(lasting).User.Locate(model.Place{Target: 1})
	breaker.RecordOf(brief).User.Locate(model.Place{Target: 2})
	at(2)
	breaker.RecordOf(brief).User.Locate(model.Place{Target: 3})
	at(3)
	brief.Close()
	at(1)
	breaker.RecordOf(brief).User.Locate(model.Place{Target: 4})
	at(1)
	breaker.RecordOf(lasting).User.Locate(model.Place{Target: 5})
	at(5)
}
