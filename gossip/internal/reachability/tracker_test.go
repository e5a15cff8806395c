package reachability

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"time"
)

func peers(n int) (all []Peer) {
	for i := range n {
		all = append(all, Peer{fmt.Sprint("m", i), netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), 7960)})
	}
	return all
}

// TestFaults lets packets and connections succeed or fail for two minutes, and checks the reported
// faults and their descriptions.
func TestFaults(t *testing.T) {
	down := errors.New("i/o timeout")
	all := func(Peer) bool { return true }
	first := func(p Peer) bool { return p.Name == "m0" }
	for name, test := range map[string]struct {
		silent, refused, unprobed, answers func(Peer) bool
		want                               string
	}{
		"all is well":              {},
		"translated addresses":     {silent: all, answers: all},
		"one answers":              {silent: func(p Peer) bool { return p.Name != "m1" }, answers: first, want: "no UDP packets from m2 (10.0.0.2:7960) and 2 more arrive here: open UDP port 7961 to this host"},
		"no UDP arrives":           {silent: all, want: "no UDP packets from any other member arrive here: open UDP port 7961 to this host"},
		"one is not heard":         {silent: first, want: "no UDP packets from m0 (10.0.0.0:7960) arrive here: open UDP port 7961 to this host"},
		"one does not hear":        {unprobed: first, want: "UDP packets from here do not arrive at m0 (10.0.0.0:7960): let this host reach UDP port 7960 there"},
		"TCP to one is closed":     {refused: first, want: "TCP connections from here to m0 (10.0.0.0:7960) fail (i/o timeout): let this host reach TCP port 7960 there"},
		"all but one are refused":  {refused: func(p Peer) bool { return p.Name != "m0" }, want: "TCP connections from here to m1 (10.0.0.1:7960) and 3 more fail (i/o timeout): let this host reach TCP port 7960 there"},
		"neither protocol, to one": {silent: first, refused: first, want: "TCP connections from here to m0 (10.0.0.0:7960) fail (i/o timeout): let this host reach TCP port 7960 there; no UDP packets from m0 (10.0.0.0:7960) arrive here: open UDP port 7961 to this host"},
	} {
		var b Tracker
		live := peers(5)
		is := func(f func(Peer) bool, p Peer) bool { return f != nil && f(p) }
		var faults []Fault
		for now := time.Hour; now < time.Hour+2*time.Minute; now += time.Second {
			p := live[int(now/time.Second)%len(live)]
			if !is(test.silent, p) {
				b.Received(now, p.Addr)
			}
			if is(test.refused, p) {
				b.Dialled(now, p.Addr, down)
			}
			if is(test.unprobed, p) {
				b.Unprobed(now, p.Name)
			}
			if is(test.answers, p) {
				b.ProbeAcked(now, p.Name)
			}
			faults, _ = b.Faults(now, live)
			if now < time.Hour+minFaultTime && len(faults) > 0 {
				t.Errorf("%s: told of %+v after %v", name, faults, now-time.Hour)
			}
		}
		if got := Describe(faults, len(live), 7961); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
		opened := time.Hour + 3*time.Minute
		for _, p := range live {
			b.Received(opened, p.Addr)
			b.Dialled(opened, p.Addr, nil)
		}
		if faults, again := b.Faults(opened, live); len(faults) > 0 || again.IsValid() {
			t.Errorf("%s: %+v are left", name, faults)
		}
		if _, _ = b.Faults(time.Hour, nil); len(b.known)+len(b.received)+len(b.failed)+len(b.acked)+len(b.unprobed) > 0 {
			t.Errorf("%s: it keeps what is known of members that are gone", name)
		}
	}
}

// TestAckEndsFault checks that a fault ends when the member responds by UDP again.
func TestAckEndsFault(t *testing.T) {
	var b Tracker
	live := peers(1)
	for now := time.Hour; now <= time.Hour+minFaultTime; now += time.Second {
		b.Received(now, live[0].Addr)
		b.Unprobed(now, live[0].Name)
	}
	if faults, _ := b.Faults(time.Hour+minFaultTime, live); len(faults) != 1 {
		t.Errorf("faults %+v, want one", faults)
	}
	b.ProbeAcked(time.Hour+minFaultTime, live[0].Name)
	if faults, _ := b.Faults(time.Hour+minFaultTime, live); len(faults) > 0 {
		t.Errorf("faults %+v are left", faults)
	}
}

// TestLostAcks checks that failed probes are attributed to the inbound direction if nothing else
// arrives from the member either, and never to the outbound one in the meantime.
func TestLostAcks(t *testing.T) {
	var b Tracker
	live := peers(5)
	const want = "no UDP packets from any other member arrive here: open UDP port 7961 to this host"
	got := ""
	for now := time.Hour; now < time.Hour+time.Minute; now += time.Second {
		b.Unprobed(now, live[int(now/time.Second)%len(live)].Name)
		faults, _ := b.Faults(now, live)
		if got = Describe(faults, len(live), 7961); got != "" && got != want {
			t.Fatalf("after %v: %q", now-time.Hour, got)
		}
	}
	if got != want {
		t.Errorf("after a minute: %q, want %q", got, want)
	}
}

// TestOneFailure checks that a connection that failed once, as to a member that did not listen
// yet, is no fault but tried again.
func TestOneFailure(t *testing.T) {
	var b Tracker
	live := peers(2)
	refused := errors.New("connection refused")
	b.Dialled(time.Hour, live[1].Addr, refused)
	for now := time.Hour; now < time.Hour+time.Minute; now += time.Second {
		b.Received(now, live[0].Addr)
		b.Received(now, live[1].Addr)
		faults, again := b.Faults(now, live)
		if late := now-time.Hour >= minFaultTime; len(faults) > 0 || again.IsValid() != late {
			t.Fatalf("after %v: faults %+v, to try again %v", now-time.Hour, faults, again)
		}
	}
	b.Dialled(time.Hour+time.Minute, live[1].Addr, refused)
	if faults, again := b.Faults(time.Hour+time.Minute, live); len(faults) != 1 || again.IsValid() {
		t.Errorf("after the second failure: faults %+v, to try again %v", faults, again)
	}
}

// TestClosedPathsAreTriedAgain checks that all blocked paths are retried, one at a time, so that a
// repair is noticed soon.
func TestClosedPathsAreTriedAgain(t *testing.T) {
	var b Tracker
	live := peers(3)
	refused := errors.New("connection refused")
	open := time.Hour + time.Minute
	for now := time.Hour; ; now += time.Second {
		for _, p := range live {
			b.Received(now, p.Addr)
			if now <= time.Hour+minFaultTime { // after that there is no other reason to connect
				b.Dialled(now, p.Addr, refused)
			}
		}
		faults, again := b.Faults(now, live)
		switch {
		case now < open && now >= time.Hour+minFaultTime && len(faults) != len(live):
			t.Fatalf("after %v: faults %+v", now-time.Hour, faults)
		case now < open && again.IsValid():
			b.Dialled(now, again, refused)
		case again.IsValid():
			b.Dialled(now, again, nil)
		case now >= open && len(faults) == 0:
			return
		case now > open+2*minFaultTime:
			t.Fatalf("%v after they were opened: faults %+v", now-open, faults)
		}
	}
}

// TestBounded checks that fabricated addresses cannot grow a Tracker without limit.
func TestBounded(t *testing.T) {
	var b Tracker
	for i := range 2 * maxEntries {
		a := netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 1)
		b.Received(1, a)
		b.Dialled(1, a, errors.New("down"))
		b.Unprobed(1, a.String())
		b.ProbeAcked(1, fmt.Sprint("another ", a)) // a different address, because an ack removes what Unprobed records
	}
	if len(b.received) > maxEntries || len(b.failed) > maxEntries || len(b.unprobed) > maxEntries || len(b.acked) > maxEntries {
		t.Errorf("%d, %d, %d and %d are kept", len(b.received), len(b.failed), len(b.unprobed), len(b.acked))
	}
}

// TestProcessPause checks that a process pause is not mistaken for blocked ports.
func TestProcessPause(t *testing.T) {
	var b Tracker
	live := peers(3)
	now := time.Hour
	run := func(lasting time.Duration, heard bool) (told []Fault) {
		for end := now + lasting; now < end; now += 2 * time.Second {
			for _, p := range live {
				if heard {
					b.Received(now, p.Addr)
				}
			}
			faults, _ := b.Faults(now, live)
			told = append(told, faults...)
		}
		return told
	}
	run(time.Minute, true)
	now += 5 * time.Minute
	if told := run(10*time.Second, false); len(told) > 0 {
		t.Errorf("told of %+v", told)
	}
	if told := run(time.Minute, false); len(told) == 0 {
		t.Error("told nothing of ports that are closed since")
	}
}
