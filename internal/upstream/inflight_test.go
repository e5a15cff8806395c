package upstream

import "testing"

// TestInFlight checks that a long poll eventually stops counting, while short calls, each of which
// outlasts ten later ones, count until they end.
func TestInFlight(t *testing.T) {
	u := NewInFlight()
	poll := u.Begin()
	var short []*Calls
	for range 10 {
		short = append(short, u.Begin())
	}
	forgotten := 0 // number of calls begun when the long poll stopped counting
	for n := range 5000 {
		switch got := u.Read(); {
		case got == 10 && forgotten == 0:
			forgotten = n
		case got != 10 && got != 11:
			t.Fatalf("%d calls are under way, want 10 and the long poll: a short one was forgotten", got)
		case got == 11 && forgotten > 0:
			t.Fatal("the long poll counts again")
		}
		short[0].End()
		short = append(short[1:], u.Begin())
	}
	if forgotten < 500 || forgotten > 2000 {
		t.Errorf("the long poll was forgotten after %d later calls", forgotten)
	}
	poll.End()
	for _, c := range short {
		c.End()
	}
	if n := u.Read(); n != 0 {
		t.Errorf("%d calls are under way after all have ended", n)
	}
	var none *InFlight
	none.Begin().End()
	if none.Read() != 0 {
		t.Error("a nil UnderWay counts")
	}
}

// TestAwaitingResponse checks that an open call that has its response counts for load balancing,
// but not as awaiting a response.
func TestAwaitingResponse(t *testing.T) {
	u := NewInFlight()
	waits, open := u.Begin(), u.Open()
	if u.Read() != 2 || u.AwaitingResponse() != 1 {
		t.Errorf("%d calls, %d without an answer", u.Read(), u.AwaitingResponse())
	}
	open.End()
	if u.Read() != 1 || u.AwaitingResponse() != 1 {
		t.Errorf("%d calls, %d without an answer", u.Read(), u.AwaitingResponse())
	}
	waits.End()
	if u.Read() != 0 || u.AwaitingResponse() != 0 {
		t.Errorf("%d calls, %d without an answer", u.Read(), u.AwaitingResponse())
	}
	var none *InFlight
	none.Open().End()
	if none.AwaitingResponse() != 0 {
		t.Error("nobody has calls")
	}
}

func TestPeekDoesNotAgeCalls(t *testing.T) {
	u := NewInFlight()
	u.Begin()
	for range 5000 {
		if got := u.Peek(); got != 1 {
			t.Fatalf("%d calls are in flight, want 1", got)
		}
	}
}
