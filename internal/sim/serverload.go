package sim

import "time"

// Outstanding returns the number of requests that are queued or in service at an endpoint. Real
// clients cannot know this, so only an idealized reference strategy may use it.
func (e *Env) Outstanding(endpoint int) int {
	s := e.member.w.services[e.service].Servers[endpoint]
	n := s.Waiting()
	for i := range s.workers {
		if s.workers[i].busy {
			n++
		}
	}
	return n
}

// Speed returns an endpoint's current capacity in requests per second, which a server could report
// to its clients.
func (e *Env) Speed(endpoint int) float64 {
	return e.member.w.services[e.service].Servers[endpoint].capacity
}

// After schedules f to run after d, like World.After.
func (e *Env) After(d time.Duration, f func()) { e.member.w.After(d, f) }
