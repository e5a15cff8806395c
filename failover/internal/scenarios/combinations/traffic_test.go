package combinations

import (
	"context"
	"sync"
	"time"
)

// startTraffic starts the calls to the first service.
func (w *world) startTraffic(wg *sync.WaitGroup) {
	switch w.load {
	case ordinary:
		w.startBursts(wg)
	case busy:
		d := w.dice.fork()
		wg.Go(func() { w.sendHeavyTraffic(wg, d) })
	case quiet:
		for at := 2 * time.Second; at < w.length; at += 200 * ms {
			w.startCall(wg, w.dice, at)
		}
	}
}

// startBursts starts single calls and bursts at random times.
func (w *world) startBursts(wg *sync.WaitGroup) {
	d := w.dice
	calls := pick(d, 40, 100, 200, 400)
	switch w.services[0].entry {
	case groupDo, retryDo:
		calls *= pick(d, 1, 4) // They are cheap.
	}
	for calls > 0 {
		at, burst := d.instant(w.length), 1
		if d.chance(.3) {
			burst = min(pick(d, 2, 2, 2, 3, 4, 4, 8, 30), calls)
		}
		for range burst {
			w.startCall(wg, d, at)
		}
		calls -= burst
	}
}

// sendHeavyTraffic makes 100 or 200 calls a second, and may multiply that for two seconds.
func (w *world) sendHeavyTraffic(wg *sync.WaitGroup, d dice) {
	usual := pick(d, 1, 2)
	spikeFrom := 8*time.Second + d.instant(10*time.Second)
	spikeTo := spikeFrom + maybe(d, .3, 2*time.Second)
	for !w.calm() {
		calls := usual
		if now := w.elapsed(); spikeFrom < now && now < spikeTo {
			calls *= 6
		}
		for range calls {
			w.startCall(wg, d, 0)
		}
		time.Sleep(10 * ms)
	}
}

// startCall lets a random replica call the first service at a time, or at once if that has passed.
func (w *world) startCall(wg *sync.WaitGroup, d dice, at time.Duration) {
	from := &w.replicas[d.IntN(len(w.replicas))]
	x := w.services[0].newCall()
	x.mustSucceed = w.load == quiet
	wg.Go(func() {
		w.sleepUntil(at)
		if err := from.Load().call(context.Background(), x); err != nil {
			w.lastError.Store(&err)
		}
	})
}
