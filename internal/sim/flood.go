package sim

import "time"

// Flood makes a member send load extra first attempts per second for d, in addition to its share of
// the service's load. They are drawn from the random stream of the arrivals, so that all strategies
// see the same ones.
func (w *World) Flood(service int, m *Member, load float64, d time.Duration) {
	w.Tracef("%s makes %.0f extra first attempts per second", m.Name, load)
	m.floods = true
	w.after(w.gap(load/w.services[service].callsPerArrival()), &flood{w.services[service], m, load, w.now + d})
}

// flood is a stream of first attempts of one member.
type flood struct {
	s     *Service
	m     *Member
	load  float64
	until time.Duration
}

func (f *flood) fire(w *World) {
	if w.now < f.until {
		w.after(w.gap(f.load/f.s.callsPerArrival()), f)
		w.begin(f.s, f.m)
	}
}
