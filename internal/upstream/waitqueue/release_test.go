package waitqueue

import (
	"testing"
	"time"
)

// tooLate returns a queue that has just skipped a call, because responses take longer than it has left.
func tooLate(resent bool) (*rig, *Call) {
	r := newRig()
	c, _ := r.add(Request{Reason: Limited, Late: true, Resent: resent, Deadline: r.now + 2*time.Second})
	r.succeed(nil, 6*time.Second)
	return r, c
}

func TestSetAsideUntilLatencyHalves(t *testing.T) {
	r, c := tooLate(false)
	r.succeed(nil, 500*ms)
	if !c.waiting || r.Ahead() != 0 || r.Len() != 1 {
		t.Fatalf("outcome %d, with %d of %d calls ahead; want a call that waits without precedence", c.outcome, r.Ahead(), r.Len())
	}
	r.succeed(nil, usual)
	if c.outcome != Released {
		t.Errorf("outcome %d, want Released", c.outcome)
	}
}

func TestSetAsideCallExpires(t *testing.T) {
	r, c := tooLate(false)
	r.Expire(c.request.Until, c)
	if c.outcome != Expired || r.Len() != 0 {
		t.Errorf("outcome %d with %d calls left, want Expired and none", c.outcome, r.Len())
	}
}

func TestSetAsideOnlyUnsentCalls(t *testing.T) {
	_, c := tooLate(true)
	if c.outcome != Expired {
		t.Errorf("outcome %d, want Expired", c.outcome)
	}
}
