package sim_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// pushed is a cluster whose server refuses a share of the requests for 20 s, with a RetryAfter.
// Another share fails without a response.
type pushed struct {
	*cluster
	firsts  int         // first attempts sent
	retries map[int]int // retries sent, by tenths of a second
}

func (p *pushed) Sent(w *sim.World, _ *sim.Member, _ int, a *sim.Attempt) {
	if a.N == 1 {
		p.firsts++
		return
	}
	p.retries[int((w.Now()-sim.Start)/(100*time.Millisecond))]++
}

func runPushed(seed uint64, o sim.Options, after time.Duration, refused, cut float64) *pushed {
	p := &pushed{cluster: &cluster{}, retries: map[int]int{}}
	p.World = sim.New(sim.Config{
		Seed: seed, Members: 100, Strategy: sim.Murmuration(o), Watch: p,
		Services: []sim.ServiceConfig{{Load: 800, Servers: []sim.ServerConfig{{Capacity: 1000, RetryAfter: after}}}},
	})
	p.Run(20 * time.Second)
	p.server().Fate = func(*sim.Member) sim.Fate {
		switch x := p.FaultRand().Float64(); {
		case x < refused:
			return sim.Rejected
		case x < refused+cut:
			return sim.Cut
		}
		return sim.Queued
	}
	p.Run(20 * time.Second)
	p.server().Fate = nil
	p.Run(40 * time.Second)
	return p
}

// burst returns the largest number of retries in any tenth of a second after the fault.
func (p *pushed) burst() (most int) {
	for at, n := range p.retries {
		if at >= 400 {
			most = max(most, n)
		}
	}
	return most
}

// TestSharedPushback refuses some requests with a RetryAfter while others fail without a response.
// If members share the pushback, fewer retries reach the server during the fault. Retries resume
// without a thundering herd, and first attempts are not shed unless all fail.
func TestSharedPushback(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	budget := budget.Rules{Ratio: .1, MaxRatio: 3, BaseRate: 10} // the bounds depend on these values
	seeds := uint64(3)
	if brief() {
		seeds = 1
	}
	for _, c := range []struct {
		name         string
		after        time.Duration
		refused, cut float64
		most         float64 // retries during the fault, divided by those without sharing
	}{
		{"all are refused", 10 * time.Second, 1, 0, 1.5}, // There are few retries in either case.
		{"5 % refused, 12 % cut off, 10 s", 10 * time.Second, .05, .12, .6},
		{"10 % refused, 8 % cut off, 10 s", 10 * time.Second, .10, .08, .7},
		{"15 % refused, 10 s", 10 * time.Second, .15, 0, .9},
		{"5 % refused, 12 % cut off, 2 s", 2 * time.Second, .05, .12, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			testenv.Sample(t, c.most == .6)
			t.Parallel()
			var during [2]int
			for i, unshared := range []bool{true, false} {
				var good float64
				var burst, peak int
				for seed := range seeds {
					p := runPushed(seed, sim.Options{Unshared: unshared, Rules: budget}, c.after, c.refused, c.cut)
					during[i] += p.server().Retried(20, 40)
					burst = max(burst, p.burst())
					good += p.count().Goodput(20, 78) / float64(seeds)
					for s := 40; s < 70; s++ {
						peak = max(peak, p.server().Arrived(s, s+1))
					}
					if p.firsts != p.count().Firsts-p.count().Refused || !unshared && c.refused < 1 && p.count().Refused > 0 {
						t.Errorf("%d first attempts of %d went, %d were refused", p.firsts, p.count().Firsts, p.count().Refused)
					}
				}
				t.Logf("shared %v: %d retries meanwhile, then at most %d in .1 s; peak %.2f, goodput %.4f", !unshared, during[i]/int(seeds), burst, float64(peak)/1000, good)
				if burst > 40 || peak > 1075 {
					t.Errorf("shared %v: %d retries in .1 s, a peak of %d", !unshared, burst, peak)
				}
			}
			if float64(during[1]) > c.most*float64(during[0]) {
				t.Errorf("%d retries meanwhile, %d without sharing", during[1]/int(seeds), during[0]/int(seeds))
			}
		})
	}
}

// adviceLog records the advice of all members. It counts the retries that were sent before the end
// of the pushback that was in force when the previous attempt failed.
type adviceLog struct {
	nopWatch
	sentAt      map[*sim.Attempt]time.Duration
	advised     map[*sim.Member][]advisedAt
	sent, early int
}

type advisedAt struct{ at, until time.Duration }

func (d *adviceLog) Published(w *sim.World, m *sim.Member, _, _ int, a sim.Advice) {
	d.advised[m] = append(d.advised[m], advisedAt{w.Now(), a.PushbackUntil})
}

func (d *adviceLog) Sent(w *sim.World, m *sim.Member, _ int, a *sim.Attempt) {
	if a.N > 1 {
		failed := d.sentAt[a] + 2*time.Millisecond // after a round trip
		until := time.Duration(0)
		for _, x := range d.advised[m] {
			if x.at < failed {
				until = x.until
			}
		}
		if d.sent++; w.Now() < until {
			d.early++
		}
	}
	d.sentAt[a] = w.Now()
}

// TestPushbackWaits checks that no member sends a retry before the end of the pushback that was
// in force when the attempt before it failed.
func TestPushbackWaits(t *testing.T) {
	t.Parallel()
	for _, unshared := range []bool{false, true} {
		d := &adviceLog{sentAt: map[*sim.Attempt]time.Duration{}, advised: map[*sim.Member][]advisedAt{}}
		w := sim.New(sim.Config{
			Seed: 1, Members: 30, Strategy: sim.Murmuration(sim.Options{Unshared: unshared}), Watch: d,
			Services: []sim.ServiceConfig{{Load: 300, Servers: []sim.ServerConfig{{Capacity: 1000, RetryAfter: 5 * time.Second}}}},
		})
		w.Run(10 * time.Second)
		w.Service(0).Servers[0].Fate = func(*sim.Member) sim.Fate {
			switch w.FaultRand().IntN(10) {
			case 0:
				return sim.Rejected
			case 1:
				return sim.Cut
			}
			return sim.Queued
		}
		w.Run(30 * time.Second)
		if d.sent < 50 || d.early > 0 != unshared {
			t.Errorf("shared %v: %d of %d retries came early", !unshared, d.early, d.sent)
		}
	}
}

// TestLyingPushback checks that no member waits for a pushback that one member invents. If the
// endpoint also sends a pushback to another member, no member waits longer than that.
func TestLyingPushback(t *testing.T) {
	t.Parallel()
	for _, lie := range sim.Lies() {
		if lie.Name != "pushback inflated" {
			continue
		}
		c := newCluster(1, 12, 1000, 400, sim.Network{})
		c.Members()[0].LieInReports(lie.Report)
		longest := func() (d time.Duration) {
			for _, m := range c.Members() {
				d = max(d, m.Advice(0, 0).Pushback(m.Local(c.Now())))
			}
			return d
		}
		c.server().Fate = func(*sim.Member) sim.Fate {
			if c.FaultRand().Float64() < .1 {
				return sim.Cut
			}
			return sim.Queued
		}
		for range 40 {
			if c.Run(time.Second); longest() > 0 {
				t.Fatalf("retries wait for %v because of one member's report", longest())
			}
		}
		c.server().RetryAfter = 2 * time.Second
		c.server().Fate = func(m *sim.Member) sim.Fate {
			if m == c.Members()[1] && c.FaultRand().Float64() < .5 {
				return sim.Rejected
			}
			return sim.Queued
		}
		most := time.Duration(0)
		for range 20 {
			c.Run(time.Second)
			most = max(most, longest())
		}
		if most == 0 || most > 2*time.Second+100*time.Millisecond {
			t.Errorf("retries wait for %v; one member receives 2s, another one claims an hour", most)
		}
	}
}
