package middleware

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/internal/model/dependence"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// request returns the context in which a request is served.
func request(t *testing.T) (context.Context, *attempts.Request) {
	ctx := Serve(t.Context())
	return ctx, of(ctx)
}

func of(ctx context.Context) *attempts.Request { return attempts.Of(ctx).Request() }

func fails(ctx context.Context, service string) { of(ctx).Failed(attempts.Failure{Service: service}) }

func TestAttribution(t *testing.T) {
	for name, tc := range map[string]struct {
		calls func(context.Context)
		fails bool
		below bool
	}{
		"no call":             {func(context.Context) {}, true, false},
		"a call failed":       {func(ctx context.Context) { fails(ctx, "payments") }, true, true},
		"and nobody minds":    {func(ctx context.Context) { fails(ctx, "payments") }, false, false},
		"a retry repaired it": {func(ctx context.Context) { fails(ctx, "payments"); of(ctx).Succeeded("payments") }, true, false},
		"another call went well": {func(ctx context.Context) {
			fails(ctx, "payments")
			fails(ctx, "payments")
			of(ctx).Succeeded("stock")
		}, true, true},
		"one of two was repaired": {func(ctx context.Context) {
			fails(ctx, "stock")
			fails(ctx, "payments")
			of(ctx).Succeeded("stock")
		}, true, true},
	} {
		dependence.Process = dependence.Tracker{}
		ctx, _ := request(t)
		tc.calls(ctx)
		if below, _ := End(ctx, tc.fails); below != tc.below {
			t.Errorf("%s: the fault is below: %v", name, below)
		}
		if again, _ := End(ctx, true); again {
			t.Errorf("%s: it has ended twice", name)
		}
	}
}

// TestOptionalDependency has requests succeed although recommendations are down, until a bug in the
// server fails them all. The responses must not blame recommendations. An hour later, the
// dependency no longer counts as optional.
func TestOptionalDependency(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		dependence.Process = dependence.Tracker{}
		blamed := func(requests int, fails bool) (n int) {
			for range requests {
				ctx, _ := request(t)
				of(ctx).Failed(attempts.Failure{Service: "recommendations"})
				below, word := End(ctx, fails)
				if below != (word != "") {
					t.Errorf("the fault is below: %v, and it says %q", below, word)
				}
				n += one(below)
			}
			return n
		}
		if blamed(1, true) == 0 {
			t.Error("at first nobody knows that they can be done without")
		}
		blamed(50, false)
		if n := blamed(1000, true); n > 0 {
			t.Errorf("%d of 1,000 errors are said to lie below", n)
		}
		time.Sleep(dependence.OptionalFor)
		if n := blamed(10, true); n != 10 {
			t.Errorf("%d of 10 are in the end", n)
		}
	})
}

// TestPartlyRequiredDependency has six of ten requests fail without payments. The dependency is
// blamed although the others succeed.
func TestPartlyRequiredDependency(t *testing.T) {
	dependence.Process = dependence.Tracker{}
	random := rand.New(rand.NewPCG(1, 2))
	failed, excused := 0, 0
	for range 10000 {
		ctx, _ := request(t)
		fails(ctx, "payments")
		fails := random.IntN(10) < 6
		below, _ := End(ctx, fails)
		failed, excused = failed+one(fails), excused+one(below)
	}
	if excused < failed*3/4 {
		t.Errorf("%d of %d failures are excused", excused, failed)
	}
}

// TestCancelledRequests checks that a handler which returns because its client has gone does not
// count as having succeeded without payments.
func TestCancelledRequests(t *testing.T) {
	dependence.Process = dependence.Tracker{}
	for range 100 {
		ctx, r := request(t)
		fails(ctx, "payments")
		gone, leave := context.WithCancel(ctx)
		leave()
		End(gone, false)
		if calls, sure := r.End(); len(calls) > 0 || sure {
			t.Error("the request has not ended")
		}
	}
	ctx, _ := request(t)
	fails(ctx, "payments")
	if below, word := End(ctx, true); !below || word != "payments" {
		t.Errorf("later the fault is below: %v, %q", below, word)
	}
}

func one(is bool) int {
	if is {
		return 1
	}
	return 0
}

func TestWithoutARequest(t *testing.T) {
	fails(t.Context(), "payments")
	of(t.Context()).Succeeded("payments")
	r := of(t.Context())
	r.Discourage()
	below, word := End(t.Context(), true)
	if r != nil || r.Discouraged() || below || word != "" {
		t.Error("there is a request")
	}
}

// Background work that outlives the response does not affect the request.
func TestCallsAfterTheEnd(t *testing.T) {
	ctx, _ := request(t)
	End(ctx, false)
	fails(ctx, "mail")
	if calls, _ := of(ctx).End(); len(calls) > 0 {
		t.Errorf("failed are %v", calls)
	}
}

// Calls for one request may be concurrent.
func TestConcurrentCalls(t *testing.T) {
	dependence.Process = dependence.Tracker{}
	ctx, _ := request(t)
	var calls sync.WaitGroup
	for i := range 8 {
		service := string(rune('a' + i))
		calls.Go(func() {
			for range 500 {
				fails(ctx, service)
				of(ctx).Succeeded(service)
			}
			if i == 3 {
				fails(ctx, service)
			}
		})
	}
	calls.Wait()
	if below, word := End(ctx, true); !below || word != "d" {
		t.Errorf("the fault is below: %v, %q", below, word)
	}
}

func TestCallsThatSucceedCostNothing(t *testing.T) {
	ctx, _ := request(t)
	if n := testing.AllocsPerRun(100, func() { of(ctx).Succeeded("payments") }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// TestCauseInTheResponse checks which dependencies a response names, and when it must name none.
func TestCauseInTheResponse(t *testing.T) { virtualtime.Test(t, whatAnAnswerSays) }

func whatAnAnswerSays(t *testing.T) {
	time.Sleep(clock.MinRealTime) // Package procpause ignores delays at earlier times.
	const timeout = 300 * time.Millisecond
	payments := attempts.Failure{Service: "payments"}
	waited, refused := attempts.Failure{Service: "payments", Timeout: timeout}, attempts.Failure{Service: "payments", Timeout: timeout, Refused: true}
	for _, tc := range []struct {
		name  string
		calls []attempts.Failure
		held  time.Duration // delay that this process has incurred
		ago   time.Duration
		want  string
	}{
		{name: "its own fault", want: causechain.Own},
		{name: "a call failed", calls: []attempts.Failure{payments}, want: "payments"},
		{name: "so did one below", calls: []attempts.Failure{{Service: "payments", Cause: "ledger"}}, want: "payments ledger"},
		{name: "the last one counts", calls: []attempts.Failure{{Service: "payments", Cause: "ledger"}, payments}, want: "payments"},
		{name: "two calls", calls: []attempts.Failure{{Service: "stock"}, payments}, want: "stock, payments"},
		{name: "given up too soon", calls: []attempts.Failure{{Service: "payments", Uncertain: true}}},
		{name: "timed out", calls: []attempts.Failure{waited}, held: timeout / 3, want: "payments"},
		{name: "timed out while this process was held up", calls: []attempts.Failure{waited}, held: timeout},
		{name: "timed out later", calls: []attempts.Failure{waited}, held: timeout, ago: 3 * time.Second, want: "payments"},
		{name: "refused for what happened then", calls: []attempts.Failure{refused}, held: timeout, ago: 3 * time.Second},
		{name: "refused much later", calls: []attempts.Failure{refused}, held: timeout, ago: 11 * time.Second, want: "payments"},
		{name: "answered while this process was held up", calls: []attempts.Failure{payments}, held: timeout, want: "payments"},
	} {
		dependence.Process = dependence.Tracker{}
		if tc.held > 0 {
			procpause.RecordDelay(clock.Now()-tc.ago, tc.held)
			procpause.RecordDelay(clock.Now()-tc.ago, tc.held/2)
		}
		ctx, _ := request(t)
		for _, c := range tc.calls {
			of(ctx).Failed(c)
		}
		if _, word := End(ctx, true); word != tc.want {
			t.Errorf("%s: it says %q, want %q", tc.name, word, tc.want)
		}
		time.Sleep(procpause.DelayMemory)
	}

	ctx, _ := request(t)
	of(ctx).MarkUncertain()
	if _, word := End(ctx, true); word != "" {
		t.Errorf("nobody knows how a call has ended, and it says %q", word)
	}
	ctx, _ = request(t)
	if _, word := End(ctx, false); word != "" {
		t.Errorf("a success says %q", word)
	}
}

// TestNamesOnlyRequiredDependencies checks that a response does not name a service without which
// every second request succeeds.
func TestNamesOnlyRequiredDependencies(t *testing.T) {
	dependence.Process = dependence.Tracker{}
	named := 0
	for i := range 100 {
		ctx, _ := request(t)
		of(ctx).Failed(attempts.Failure{Service: "recommendations"})
		if _, word := End(ctx, i%2 == 1); word != "" { // The request fails because of the server itself.
			named++
		}
	}
	if named > 5 {
		t.Errorf("%d of 50 failures name it", named)
	}
}

// TestFinalFailure checks that a later success clears a failed attempt, but not a failed call.
func TestFinalFailure(t *testing.T) {
	for name, tc := range map[string]struct {
		lost, below bool
		word        string
	}{
		"an attempt": {word: causechain.Own},
		"a call":     {lost: true, below: true},
	} {
		ctx, _ := request(t)
		of(ctx).Failed(attempts.Failure{Service: "payments"})
		if tc.lost {
			of(ctx).CallFailed("payments")
		}
		of(ctx).Succeeded("payments")
		if below, word := End(ctx, true); below != tc.below || word != tc.word {
			t.Errorf("%s has failed: %v, %q", name, below, word)
		}
	}
}
