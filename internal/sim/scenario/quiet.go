package scenario

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Quiet are the scenarios without a fault, in the order in which tables show them. They show how
// well calls are balanced over the pods of a service, and whether there are false alarms. Ten pods
// each serve four requests at a time, in 20 ms on average, and so 200 per second. The load is a
// share of their actual capacity.
var Quiet = ofQuiet([]Scenario{
	{ID: "Q-equal", Title: "ten pods that are all alike", configure: quiet(sim.Exponential, 1)},
	{ID: "Q-third", Title: "three of ten pods have 60 % of the speed", configure: quiet(sim.Exponential, 1-3*.4/quietPods), begin: thirdSlower},
	{ID: "Q-spells", Title: "each pod has 40 % of its speed for 1 to 5 s, every 30 s on average", configure: quiet(sim.Exponential, 1-.6*3/33), begin: slowSpells},
	{ID: "Q-fresh", Title: "one of ten pods is always new, and has 30 % of its speed for 20 s", configure: quiet(sim.Exponential, 1-.7/quietPods), begin: freshPods},
	{ID: "Q-tails", Title: "the work of requests is log-normal with a variance of 4", configure: quiet(logNormal, 1)},
	{ID: "Q-routes", Title: "one request in 50 is a report, and takes 20 times as long as others", configure: quiet(reports, 1)},
})

func ofQuiet(l []Scenario) []Scenario {
	for i := range l {
		l[i].Lasts, l[i].quiet = 40*time.Second, true
	}
	return l
}

const (
	quietPods = 10
	quietPod  = 200. // requests a second that a pod can serve
)

// quiet configures the pods. able is their mean speed, as a share of their full speed.
func quiet(work func(*rand.Rand) float64, able float64) func(*sim.Config, *Params) {
	return func(c *sim.Config, p *Params) {
		pod := sim.ServerConfig{Capacity: quietPod, Workers: 4, Work: work}
		c.Services = []sim.ServiceConfig{{Load: p.Rho * able * quietPods * quietPod, Even: true, Servers: slices.Repeat([]sim.ServerConfig{pod}, quietPods)}}
	}
}

// logNormal draws work with a mean of 1 and a variance of 4.
func logNormal(r *rand.Rand) float64 {
	v := math.Log(5)
	return math.Exp(math.Sqrt(v)*r.NormFloat64() - v/2)
}

// reports draws work with a mean of 1, most of it short.
func reports(r *rand.Rand) float64 {
	const share, times = .02, 20
	short := 1 / (1 - share + share*times)
	if r.Float64() < share {
		return times * short
	}
	return short
}

func thirdSlower(r *run) {
	for _, pod := range r.Service(0).Servers[:quietPods/3] {
		pod.SetCapacity(r.World, .6*quietPod)
	}
}

func slowSpells(r *run) {
	rng := r.FaultRand()
	for _, pod := range r.Service(0).Servers {
		wait := func() time.Duration { return time.Duration(rng.ExpFloat64() * float64(30*time.Second)) }
		var spell func()
		spell = func() {
			pod.SetCapacity(r.World, .4*quietPod)
			r.at(time.Second+time.Duration(rng.Int64N(int64(4*time.Second))), func() {
				pod.SetCapacity(r.World, quietPod)
				r.at(wait(), spell)
			})
		}
		r.at(wait(), spell)
	}
}

func freshPods(r *run) {
	next := 0
	var replace func()
	replace = func() {
		pod := r.Service(0).Servers[next%quietPods]
		pod.SetCapacity(r.World, .3*quietPod)
		next++
		r.at(20*time.Second, func() {
			pod.SetCapacity(r.World, quietPod)
			replace()
		})
	}
	replace()
}

// QuietFigures are the figures of the scenarios in Quiet.
type QuietFigures struct {
	P50      float64 `json:"p50_s"` // median duration of calls, including those that failed
	P99      float64 `json:"p99_s"`
	P999     float64 `json:"p999_s"`
	Errors   float64 `json:"errors"`   // share of the calls that failed
	Warnings int     `json:"warnings"` // how often a member began to eject or restrict a pod, which it logs
}

// quietWatch collects the data for QuietFigures.
type quietWatch struct {
	took     []time.Duration
	failed   int
	warns    map[watched]bool
	warnings int
}

type watched struct {
	member *sim.Member
	pod    int
}

// watchQuiet begins to observe the calls that are made until the scenario ends.
func (r *run) watchQuiet(start time.Duration) {
	w := r.quiet
	r.Service(0).Ended = func(made, took time.Duration, ok bool) {
		if made >= start && made < start+r.lasts {
			w.took = append(w.took, took)
			if !ok {
				w.failed++
			}
		}
	}
	var look func()
	look = func() {
		for _, m := range r.Live() {
			for pod := range r.Service(0).Servers {
				key, warns := watched{m, pod}, m.Warns(0, pod)
				if warns && !w.warns[key] {
					w.warnings++
				}
				w.warns[key] = warns
			}
		}
		if r.Now()-start < r.lasts {
			r.at(50*time.Millisecond, look)
		}
	}
	look()
}

func (w *quietWatch) figures() *QuietFigures {
	f := &QuietFigures{Warnings: w.warnings}
	if n := len(w.took); n > 0 {
		slices.Sort(w.took)
		f.P50, f.P99, f.P999 = w.took[n/2].Seconds(), w.took[n*99/100].Seconds(), w.took[n*999/1000].Seconds()
		f.Errors = float64(w.failed) / float64(n)
	}
	return f
}

// meanQuiet averages the figures of runs that differ only in the seed, and adds up the warnings.
func meanQuiet(l []Result) *QuietFigures {
	if l[0].Quiet == nil {
		return nil
	}
	n, m := float64(len(l)), &QuietFigures{}
	for _, r := range l {
		m.P50 += r.Quiet.P50 / n
		m.P99 += r.Quiet.P99 / n
		m.P999 += r.Quiet.P999 / n
		m.Errors += r.Quiet.Errors / n
		m.Warnings += r.Quiet.Warnings
	}
	return m
}
