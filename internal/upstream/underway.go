package upstream

import "sync/atomic"

// UnderWay counts the calls that this member has under way at an endpoint. Make one with
// NewUnderWay. All methods are safe for concurrent use.
//
// A call counts until it ends, or until it has outlasted hundreds of later ones. Streams and long
// polls may last for hours in which they are no work for the endpoint. If they counted all that
// time, an endpoint with many of them would get no other calls.
//
// To forget such calls without a clock, the calls are counted in two parts, by when they began.
// Now and then the older part is forgotten, the younger one becomes the older, and calls that
// begin from then on are counted in a new one. Each call keeps its part and is taken off there
// when it ends, whether or not that still counts.
type UnderWay struct {
	parts [2]atomic.Pointer[Calls]
	young atomic.Uint32 // the index of the part in which new calls are counted
	_     [40]byte
	reads atomic.Int64 // since a part was last forgotten
}

// Calls is a number of calls that began at about the same time.
type Calls struct {
	n    atomic.Int64
	open atomic.Int64 // those of them that have been answered
	_    [48]byte     // calls to different endpoints change different cache lines
}

// Open is a call that has been answered and is not over, such as a stream or a response whose body is being read.
type Open Calls

// NewUnderWay returns an UnderWay without calls.
func NewUnderWay() *UnderWay {
	u := new(UnderWay)
	for i := range u.parts {
		u.parts[i].Store(new(Calls))
	}
	return u
}

// Begin counts a call that begins. Call End of the result when it ends. On a nil UnderWay Begin
// returns nil.
func (u *UnderWay) Begin() *Calls {
	if u == nil {
		return nil
	}
	c := u.parts[u.young.Load()].Load()
	c.n.Add(1)
	return c
}

// End takes off a call that has ended. On nil it does nothing.
func (c *Calls) End() {
	if c != nil {
		c.n.Add(-1)
	}
}

// Open is Begin for what a call has opened.
func (u *UnderWay) Open() *Open {
	c := u.Begin()
	if c != nil {
		c.open.Add(1)
	}
	return (*Open)(c)
}

// End takes off a call that is over. On nil it does nothing.
func (o *Open) End() {
	if o != nil {
		o.open.Add(-1)
		(*Calls)(o).End()
	}
}

// Unanswered returns how many of the calls under way have had no answer. On a nil UnderWay it returns 0.
func (u *UnderWay) Unanswered() (n int) {
	if u == nil {
		return 0
	}
	for i := range u.parts {
		c := u.parts[i].Load()
		n += int(c.n.Load() - c.open.Load())
	}
	return max(n, 0)
}

// Read returns the number of calls under way. It is meant to be called once for each call that
// might go to the endpoint, because that is how an UnderWay knows how many later calls there were.
// On a nil UnderWay it returns 0.
func (u *UnderWay) Read() int {
	if u == nil {
		return 0
	}
	n := u.parts[0].Load().n.Load() + u.parts[1].Load().n.Load()
	if n <= 0 {
		return 0
	}
	// While an endpoint gets its share, about n calls might go there in the time that one takes.
	// So ordinary calls end long before they are forgotten, however many there are.
	if r := u.reads.Add(1); r > 500+16*n && u.reads.CompareAndSwap(r, 0) {
		u.forget()
	}
	return int(n)
}

// forget forgets the older part. A part in which all calls have ended is used again, so that
// nothing is allocated where there are no long calls.
func (u *UnderWay) forget() {
	older := 1 - u.young.Load()
	if u.parts[older].Load().n.Load() != 0 {
		u.parts[older].Store(new(Calls))
	}
	u.young.Store(older)
}
