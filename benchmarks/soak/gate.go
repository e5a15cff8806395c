package main

import "sync"

// gate suspends calls while the memory use is measured.
type gate struct {
	mu       sync.Mutex
	shut     bool
	inFlight int
	idle     chan struct{} // closed when the last call has left a shut gate
}

func (g *gate) enter() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.shut {
		return false
	}
	g.inFlight++
	return true
}

func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.inFlight--; g.inFlight == 0 && g.shut {
		close(g.idle)
	}
}

// close blocks new calls, and waits for those in flight.
func (g *gate) close() {
	g.mu.Lock()
	g.shut, g.idle = true, make(chan struct{})
	if g.inFlight == 0 {
		close(g.idle)
	}
	idle := g.idle
	g.mu.Unlock()
	<-idle
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.shut = false
}
