package attempts

import (
	"errors"
	"fmt"
	"net"
	"testing"
)

func TestUnreached(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	for _, tc := range []struct {
		name string
		err  error
		want bool
	}{
		{name: "no connection", err: refused, want: true},
		{name: "lost connection", err: &net.OpError{Op: "read", Err: errors.New("connection reset")}},
		{name: "no such host", err: &net.DNSError{}, want: true},
		{name: "by the adapter's word", err: Mark{Unreached: true}.On(errors.New("draining")), want: true},
		{name: "no connection to somebody else", err: Mark{NoFault: true}.On(refused)},
		{name: "waited for a connection", err: Mark{Unreached: true, NoFault: true}.On(refused), want: true},
	} {
		if got := Unreached(fmt.Errorf("call: %w", tc.err)); got != tc.want {
			t.Errorf("%s: %t, want %t", tc.name, got, tc.want)
		}
	}
}

func TestMark(t *testing.T) {
	err, m := errors.New("down"), Mark{NoFault: true, Downstream: true}
	if got := m.On(err); MarkOf(fmt.Errorf("call: %w", got)) != m || !errors.Is(got, err) || got.Error() != "down" {
		t.Errorf("%v has the mark %+v, want %+v", got, MarkOf(got), m)
	}
	if got := (Mark{}).On(err); got != err || MarkOf(got) != (Mark{}) {
		t.Errorf("a mark that says nothing makes %#v of an error", got)
	}
}
