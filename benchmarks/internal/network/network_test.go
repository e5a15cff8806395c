package network

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// TestNetwork checks that two hosts reach each other by name, unless a firewall rule or Unplug
// prevents it.
func TestNetwork(t *testing.T) {
	if err := Missing(); err != nil {
		t.Skip("no network of its own: ", err)
	}
	n, err := New()
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if err := n.Distance(20*time.Millisecond, 0); err != nil {
		t.Fatal(err)
	}
	a := &Host{IP4: netip.MustParseAddr("10.77.1.1"), IP6: netip.MustParseAddr("fd77::1:1")}
	b := &Host{IP4: netip.MustParseAddr("10.77.1.2"), IP6: netip.MustParseAddr("fd77::1:2")}
	far := &Host{IP4: netip.MustParseAddr("10.77.1.3"), Far: true}
	server := &Host{IP4: DNS, IP6: DNS6}
	for _, h := range []*Host{a, b, far, server} {
		if err := n.Add(h); err != nil {
			t.Fatal(err)
		}
	}
	var names NameServer
	if err := names.Serve(server); err != nil {
		t.Fatal(err)
	}
	defer names.Close()
	names.Set("b", Domain, b.IP4, b.IP6)

	l, err := b.Listen(netip.AddrPortFrom(netip.IPv6Unspecified(), 80))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(c, "b here\n")
			_ = c.Close()
		}
	}()
	dial := func(from *Host, to netip.Addr, patience time.Duration) (took time.Duration, err error) {
		began := time.Now()
		return took, from.t.do(func() error {
			d := net.Dialer{Timeout: patience}
			c, err := d.DialContext(context.Background(), "tcp", netip.AddrPortFrom(to, 80).String())
			if err == nil {
				took = time.Since(began)
				_ = c.Close()
			}
			return err
		})
	}
	for _, to := range []netip.Addr{b.IP4, b.IP6} {
		if _, err := dial(a, to, time.Minute); err != nil {
			t.Error(err)
		}
	}
	if took, err := dial(far, b.IP4, time.Minute); err != nil || took < 40*time.Millisecond {
		t.Errorf("from far: %v after %v", err, took)
	}
	var timeout net.Error
	for what, cut := range map[string][2]func() error{
		"a rule":        {func() error { return b.Filter("tcp dport 80 drop") }, func() error { return b.Filter() }},
		"a pulled plug": {b.Unplug, func() error { return n.sw.ip("link set " + b.link + " up") }},
	} {
		if err := cut[0](); err != nil {
			t.Fatal(err)
		}
		if _, err := dial(a, b.IP4, 200*time.Millisecond); !errors.As(err, &timeout) {
			t.Errorf("with %s: %v", what, err)
		}
		if err := cut[1](); err != nil {
			t.Fatal(err)
		}
	}

	// A program sees the host's name, and resolves other names as in Kubernetes.
	var out strings.Builder
	cmd := exec.Command("sh", "-c", "hostname; getent ahostsv4 b | head -n 1; getent ahostsv6 b | head -n 1")
	cmd.Stdout = &out
	if err := a.Start(cmd, "shop-0"); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil || strings.Join(strings.Fields(out.String()), " ") != "shop-0 10.77.1.2 STREAM b."+Domain+" fd77::1:2 STREAM b."+Domain {
		t.Errorf("%v: %s", err, &out)
	}
}

// TestNames checks that a lagging server returns old records, and that queries can be dropped.
func TestNames(t *testing.T) {
	var names NameServer
	names.Set("b", Domain, DNS)
	ask := func(want string) {
		t.Helper()
		addrs, known, ok := names.find("b." + Domain + ".")
		if got := fmt.Sprint(addrs, known, ok); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	ask("[10.77.0.2] true true")
	names.SetLag(time.Hour)
	ask("[] false true")
	names.SetLag(0)
	names.DropQueries(true)
	ask("[10.77.0.2] true false")
	names.DropQueries(false)
	names.Remove("b", Domain)
	ask("[] false true")
}
