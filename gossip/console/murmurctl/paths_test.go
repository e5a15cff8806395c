package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestDiagnoseLocalReplica checks the messages about the replica on this host, which occupies the
// port that the check would use.
func TestDiagnoseLocalReplica(t *testing.T) {
	here := gossip.Member{Name: "web-1", Addr: "10.0.0.1:7960"}
	away := []gossip.Member{{Name: "web-2", Addr: "10.0.0.2:7960"}, {Name: "web-3", Addr: "10.0.0.3:7960"}}
	from := func(protocol string, members ...gossip.Member) (all []diagnostics.Unreachable) {
		for _, m := range members {
			all = append(all, diagnostics.Unreachable{Member: m.Name, Addr: m.Addr, Protocol: protocol, Inbound: true, To: here.Name})
		}
		return all
	}
	const unchecked = "whether other members can reach port 7960 was not checked"
	for name, test := range map[string]struct {
		others   []gossip.Member
		faults   []diagnostics.Unreachable
		says     string
		saysNone string
	}{
		"all is well":       {others: away, says: "no problems found", saysNone: unchecked},
		"nobody to ask":     {says: unchecked},
		"TCP is closed":     {others: away, faults: from("tcp", away...), says: "both members on other hosts: connections from there to the replica on this host, web-1 (10.0.0.1:7960), fail\n  → open port 7960 to this host", saysNone: unchecked},
		"UDP from one only": {others: away, faults: from("udp", away[1]), says: "web-3 (10.0.0.3:7960): no response over UDP from the replica on this host, web-1 (10.0.0.1:7960)\n  → open UDP port 7960"},
	} {
		t.Run(name, func(t *testing.T) {
			r := checkResult{Cluster: "shop", Address: "10.0.0.1:40000", inUse: ":7960"}
			r.Members = append([]gossip.Member{{Name: "check", Addr: r.Address}, here}, test.others...)
			told := map[string]time.Duration{}
			for _, m := range r.Members[1:] {
				told[m.Name] = 0
			}
			r.diagnoseBind("", told)
			r.diagnose(diagnostics.Health{}, diagnostics.Probed{Unreachable: test.faults, Ahead: told})
			var b strings.Builder
			if err := r.print(&b, false); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(b.String(), test.says) || test.saysNone != "" && strings.Contains(b.String(), test.saysNone) {
				t.Errorf("want %q, but not %q:\n%s", test.says, test.saysNone, &b)
			}
		})
	}
}

// TestDiagnosePaths checks that a member which responds over neither TCP nor UDP is one problem,
// and that the message has its ports and whether others reach it.
func TestDiagnosePaths(t *testing.T) {
	silent := func(others bool, members ...gossip.Member) (all []diagnostics.Unreachable) {
		for _, m := range members {
			for _, protocol := range []string{"tcp", "udp"} {
				all = append(all, diagnostics.Unreachable{Member: m.Name, Addr: m.Addr, Protocol: protocol, Error: "i/o timeout", OthersReach: others})
			}
		}
		return all
	}
	members := []gossip.Member{
		{Name: "check", Addr: "10.0.0.1:7960"}, {Name: "web-2", Addr: "10.0.0.2:7960"}, {Name: "web-3", Addr: "10.0.0.2:7961"}, {Name: "web-4", Addr: "10.0.0.4:7960"},
	}
	for name, test := range map[string]struct {
		faults []diagnostics.Unreachable
		what   string
		do     string
	}{
		"only from here": {
			silent(true, members[1]),
			"web-2 (10.0.0.2:7960): no response over TCP (i/o timeout) or UDP, although other members reach it",
			"let this host reach port 7960 there, TCP and UDP; other hosts get through, so look for a firewall rule or a route that leaves this one out",
		},
		"two on a host": {
			silent(false, members[1:3]...),
			"web-2 (10.0.0.2:7960) and web-3 (10.0.0.2:7961): no response over TCP (i/o timeout) or UDP",
			"let this host reach ports 7960 and 7961 there, TCP and UDP; if that host is reached at another address, set gossip.Config.Advertise there",
		},
		"one cannot connect": {
			[]diagnostics.Unreachable{{Member: "web-4", Protocol: "tcp", Inbound: true}},
			"web-4 (10.0.0.4:7960): connections from there to this host at 10.0.0.1:7960 fail",
			"let those members reach port 7960 here, TCP and UDP",
		},
	} {
		r := checkResult{Address: members[0].Addr, Members: members}
		r.diagnosePaths(test.faults)
		if want := []problem{{test.what, test.do}}; !slices.Equal(r.Problems, want) {
			t.Errorf("%s: got %+v\nwant %+v", name, r.Problems, want)
		}
	}
}

// TestWithoutExited checks that an exited replica is not a problem once the cluster has removed it,
// and that a firewall which refuses connections remains one.
func TestWithoutExited(t *testing.T) {
	refused := []diagnostics.Unreachable{
		{Member: "web-2", Protocol: "tcp", Error: "connect: connection refused"}, {Member: "web-2", Protocol: "udp", Error: "no answer"},
		{Member: "web-3", Protocol: "tcp", Inbound: true, To: "a check"},
	}
	for name, test := range map[string]struct {
		ends time.Duration // when it leaves the member list
		want int
		took time.Duration
	}{
		"ended": {3 * time.Second, 0, 3 * time.Second},
		"runs":  {time.Hour, 2, failureDetectionTime},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				began := time.Now()
				got, err := withoutExited(t.Context(), slices.Clone(refused), func() []gossip.Member {
					if time.Since(began) >= test.ends {
						return []gossip.Member{{Name: "web-3"}}
					}
					return []gossip.Member{{Name: "web-2"}, {Name: "web-3"}}
				})
				if took := time.Since(began); err != nil || len(got) != test.want || took != test.took {
					t.Errorf("%d faults after %v, %v; want %d after %v", len(got), took, err, test.want, test.took)
				}
			})
		})
	}
}
