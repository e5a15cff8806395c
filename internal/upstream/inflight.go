package upstream

import "sync/atomic"

// InFlight counts this member's in-flight calls to an endpoint, for load balancing. Create one with
// NewInFlight. All methods are safe for concurrent use.
//
// A call counts until it ends, or until it has outlasted hundreds of later ones. Streams and long
// polls may last for hours in which they are no work for the endpoint. If they counted all that
// time, an endpoint with many of them would get no other calls.
//
// To drop such calls without reading a clock, InFlight counts calls in two generations.
// Periodically the older generation is dropped, the younger one takes its place, and new calls are
// counted in a fresh one. Each call keeps a pointer to its generation and decrements that when it
// ends, even if the generation has been dropped.
type InFlight struct {
	generations [2]atomic.Pointer[Calls]
	young       atomic.Uint32 // the index of the generation that counts new calls
	_           [40]byte
	reads       atomic.Int64 // calls of Read since the last rotation
}

// Calls is one generation of an InFlight: the calls that began at about the same time.
type Calls struct {
	n    atomic.Int64
	open atomic.Int64 // calls that have a response but are still open
	_    [48]byte     // calls to different endpoints change different cache lines
}

// Open is a call that has received its response but has not ended, such as a stream or a response
// whose body is being read.
type Open Calls

// NewInFlight returns an InFlight without calls.
func NewInFlight() *InFlight {
	u := new(InFlight)
	for i := range u.generations {
		u.generations[i].Store(new(Calls))
	}
	return u
}

// Begin counts a new call. Call End on the result when the call ends. On a nil InFlight, Begin
// returns nil.
func (u *InFlight) Begin() *Calls {
	if u == nil {
		return nil
	}
	c := u.generations[u.young.Load()].Load()
	c.n.Add(1)
	return c
}

// End removes a call that has ended. On nil it does nothing.
func (c *Calls) End() {
	if c != nil {
		c.n.Add(-1)
	}
}

// Open is Begin for a stream or a response body that stays open after the response has arrived.
func (u *InFlight) Open() *Open {
	c := u.Begin()
	if c != nil {
		c.open.Add(1)
	}
	return (*Open)(c)
}

// End removes an open call that has ended. On nil it does nothing.
func (o *Open) End() {
	if o != nil {
		o.open.Add(-1)
		(*Calls)(o).End()
	}
}

// AwaitingResponse returns how many in-flight calls have no response yet. On a nil InFlight it
// returns 0.
func (u *InFlight) AwaitingResponse() (n int) {
	if u == nil {
		return 0
	}
	for i := range u.generations {
		c := u.generations[i].Load()
		n += int(c.n.Load() - c.open.Load())
	}
	return max(n, 0)
}

// Peek is Read for an endpoint that the call is not meant for. It does not age the calls.
func (u *InFlight) Peek() int {
	if u == nil {
		return 0
	}
	return int(max(u.generations[0].Load().n.Load()+u.generations[1].Load().n.Load(), 0))
}

// Read returns the number of in-flight calls. Call it once for each call that might go to the
// endpoint, because InFlight measures the age of a call by the number of reads. On a nil InFlight
// it returns 0.
func (u *InFlight) Read() int {
	if u == nil {
		return 0
	}
	n := u.generations[0].Load().n.Load() + u.generations[1].Load().n.Load()
	if n <= 0 {
		return 0
	}
	// While an endpoint gets its share, about n calls might go there in the time that one takes.
	// So ordinary calls end long before they are forgotten, however many there are.
	reads := u.reads.Add(1)
	if reads <= 500+16*n {
		return int(n)
	}
	if u.reads.CompareAndSwap(reads, 0) { // only one of several concurrent readers rotates
		u.rotate()
	}
	return int(n)
}

// rotate drops the older generation. A generation whose calls have all ended is reused, so that
// nothing is allocated unless there are long-lived calls.
func (u *InFlight) rotate() {
	older := 1 - u.young.Load()
	if u.generations[older].Load().n.Load() != 0 {
		u.generations[older].Store(new(Calls))
	}
	u.young.Store(older)
}
