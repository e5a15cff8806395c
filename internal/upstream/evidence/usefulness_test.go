package evidence

import (
	"strings"
	"testing"
	"time"
)

func TestUsefulness(t *testing.T) {
	after := func(responses string) *Usefulness { // . is useful, x a final error, and t throttled
		u := new(Usefulness)
		for _, r := range responses {
			if r == '.' {
				u.Served(time.Hour)
			} else {
				u.Erred(time.Hour, r == 'x')
			}
		}
		return u
	}
	half := strings.Repeat("x.", 50)
	for _, c := range []struct {
		own, other              string
		doubtful, servesNothing bool
	}{
		{"x", "...", true, false},
		{"xxxx", "...", true, false},
		{"xxxxx", "...", true, true},
		{"xxxxx.", "...", false, false},
		{"ttttt", "...", false, false},
		{"xxxxx", "xxxxx", false, false},
		{"xxx", half, false, false},
		{"xxxxxx", half, true, false},
		{"xxxxxxxxxx", half, true, true},
	} {
		own, other := after(c.own), after(c.other)
		if own.Doubtful(other) != c.doubtful || own.ServesNothing(other) != c.servesNothing {
			t.Errorf("%+v: got %v and %v", c, own.Doubtful(other), own.ServesNothing(other))
		}
	}
}

func TestAnErrorIsNoUsefulResponse(t *testing.T) {
	var u Usefulness
	u.Erred(time.Hour, true)
	if u.ServedWithin(time.Minute, time.Second) {
		t.Error("an endpoint that has only erred counts as serving")
	}
	u.Served(time.Hour)
	u.Erred(time.Hour, true)
	if !u.ServedWithin(time.Minute, time.Hour+59*time.Second) {
		t.Error("an error has erased the response before it")
	}
	if u.ServedWithin(time.Minute, time.Hour+time.Minute) {
		t.Error("an old response still counts")
	}
}
