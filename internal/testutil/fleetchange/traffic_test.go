package fleetchange

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/retry"
)

var timeline = flag.Bool("timeline", false, "print each failed call, and the state of a world twice a second")

// A tally counts calls. Read it when the fleet has stopped.
type tally struct {
	mu            sync.Mutex
	calls, failed int
	duration      time.Duration // of all calls together
}

func (t *tally) record(duration time.Duration, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.calls++
	t.duration += duration
	if err != nil {
		t.failed++
	}
}

func (t *tally) percentFailed() float64 { return 100 * float64(t.failed) / float64(max(t.calls, 1)) }

func (t *tally) meanDuration() time.Duration { return t.duration / time.Duration(max(t.calls, 1)) }

// losesMoreThan allows for chance, and for one call in a hundred.
func (t *tally) losesMoreThan(other *tally) bool {
	chance := 2 + 2*math.Sqrt(float64(t.failed+other.failed))
	return float64(t.failed-other.failed) > chance+0.01*float64(t.calls)
}

func (t *tally) String() string {
	return fmt.Sprintf("%d of %d calls fail, mean %v", t.failed, t.calls, t.meanDuration().Round(time.Millisecond))
}

// traffic is a stream of calls at random times, which depend only on the fleet's seed and on id.
type traffic struct {
	id          uint64
	rate        float64 // calls per second
	from, to    time.Duration
	callers     func() []*replica
	tally       *tally
	countedFrom time.Duration
}

func always(replicas ...*replica) func() []*replica {
	return func() []*replica { return replicas }
}

// send makes the calls in the background.
func (f *fleet) send(t traffic) {
	random := rand.New(rand.NewPCG(f.seed, 100+t.id))
	interval := func() time.Duration { return seconds(random.ExpFloat64() / t.rate) }
	f.running.Go(func() {
		for at := t.from + interval(); at < t.to; at += interval() {
			time.Sleep(at - f.now())
			callers := t.callers()
			caller := callers[int(random.Float64()*float64(len(callers)))]
			began := f.now()
			f.running.Go(func() {
				err := f.call(caller)
				if began < t.countedFrom {
					return
				}
				t.tally.record(f.now()-began, err)
				if *timeline && err != nil {
					f.t.Logf("%v: a call of %s has failed after %v: %v", f.now(), caller.addr, f.now()-began, err)
				}
			})
		}
	})
}

func (f *fleet) call(r *replica) error {
	ctx, cancel := context.WithTimeout(context.Background(), f.deadline)
	defer cancel()
	if f.failFast {
		ctx = retry.WithFailFast(ctx)
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+service, nil)
	if err != nil {
		return err
	}
	response, err := r.transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(http.StatusText(response.StatusCode))
	}
	return nil
}

// logTimeline logs the load of the only server, and each caller's admit ratio for it, twice a second.
func (f *fleet) logTimeline(s *server, t traffic) {
	const interval = 500 * time.Millisecond
	f.at(t.countedFrom, func() {
		for ; f.now() < t.to; time.Sleep(interval) {
			line := fmt.Sprintf("%v: %.0f requests a second", f.now(), s.load(f.now()-interval, f.now()))
			for _, r := range t.callers() {
				status := r.group.Explain().Endpoints[0]
				line += fmt.Sprintf(" | %v %.2f (%v)", status.State, status.AdmitRatio, status.Source)
			}
			f.t.Log(line)
		}
	})
}
