package main

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

// write writes a file for the test and returns its name.
func write(t testing.TB, content []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestCheck runs the command against live members: with their settings, and with one that is
// wrong.
func TestCheck(t *testing.T) {
	t.Parallel()
	key, other := bytes.Repeat([]byte("k"), 32), bytes.Repeat([]byte("o"), 32)
	// Each case replaces these placeholders with its own addresses.
	const at, second, nobody = "<first>", "<second>", "<nobody>"
	for name, test := range map[string]struct {
		cluster, seeds, bind string
		key                  []byte
		status               int
		says                 string
	}{
		"all is well":       {cluster: "shop", seeds: at, key: key, says: "no problems found"},
		"port in use":       {cluster: "shop", seeds: at, bind: second, key: key, says: "this check used another port"},
		"wrong key":         {cluster: "shop", seeds: at, key: other, status: 1, says: at + ": a replica runs there, but with another key"},
		"no key":            {cluster: "shop", seeds: at, status: 1, says: "this check has no key"},
		"wrong cluster":     {cluster: "staging", seeds: at, key: key, status: 1, says: `the same gossip.Config.Cluster, which is "staging" here`},
		"a stray line end":  {cluster: "shop\r", seeds: at, key: key, status: 1, says: `the name "shop\r" has white space, quotes or a comment around it`},
		"a comment":         {cluster: "shop # live", seeds: at, key: key, status: 1, says: `if the other replicas are in the cluster "shop"`},
		"nobody is there":   {cluster: "shop", seeds: nobody, key: key, status: 1, says: nobody + ": nothing listens there"},
		"one seed is down":  {cluster: "shop", seeds: at + "," + nobody, key: key, says: nobody + ": nothing listens there, although it is in -seeds"},
		"a URL":             {cluster: "shop", seeds: "http://" + at, key: key, status: 1, says: "is a URL"},
		"key in hex":        {cluster: "shop", seeds: at, key: []byte(hex.EncodeToString(key)), says: "has the key as hex; a service must decode it"},
		"a seed without ip": {cluster: "shop", seeds: "shop", key: key, status: 1, says: "Config.Seeds"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			nettest.SkipUnderRace(t)
			nettest.OnLoopback(t, func(t testing.TB) {
				members := live.Join(t, 3, gossip.Config{Cluster: "shop", Keys: [][]byte{key}})
				expand := strings.NewReplacer(at, members[0].Addr(), second, members[1].Addr(), nobody, clustertest.RefusingAddr(t)).Replace
				args := []string{"check", "-cluster", test.cluster, "-seeds", expand(test.seeds), "-bind", cmp.Or(expand(test.bind), "127.0.0.1:0"), "-for", "500ms"}
				if test.key != nil {
					args = append(args, "-keys", write(t, test.key))
				}
				status, out, errs := ctl(t, args...)
				if says := expand(test.says); status != test.status || !strings.Contains(out+errs, says) {
					t.Errorf("status %d, want %d with %q:\n%s%s", status, test.status, says, out, errs)
				}
			})
		})
	}
}

// TestCheckEnvironment runs the command without flags for settings, as in a pod whose image has no shell.
func TestCheckEnvironment(t *testing.T) { nettest.InBubble(t, checkEnvironment) }

func checkEnvironment(t testing.TB) {
	key := bytes.Repeat([]byte("k"), 32)
	members := live.Join(t, 1, gossip.Config{Cluster: "shop", Keys: [][]byte{key}})
	args := []string{"check", "-bind", "127.0.0.1:0", "-for", "500ms"}
	if status, _, errs := ctl(t, args...); status != 2 || !strings.Contains(errs, "missing required flags: -cluster, -seeds; or set GOSSIP_CLUSTER and GOSSIP_SEEDS, as the service has them") {
		t.Errorf("status %d: %s", status, errs)
	}
	t.Setenv("GOSSIP_CLUSTER", "shop")
	t.Setenv("GOSSIP_SEEDS", members[0].Addr())
	t.Setenv("GOSSIP_KEY_FILE", write(t, key))
	if status, out, errs := ctl(t, args...); status != 0 || !strings.Contains(out, "shop has 2 members") {
		t.Errorf("status %d:\n%s%s", status, out, errs)
	}
}

// TestCheckAsJSON checks that scripts get the members, and an empty list where nothing is wrong.
func TestCheckAsJSON(t *testing.T) {
	t.Parallel()
	nettest.SkipUnderRace(t)
	nettest.OnLoopback(t, testCheckAsJSON)
}

func testCheckAsJSON(t testing.TB) {
	members := live.Join(t, 2, gossip.Config{Cluster: "shop"})
	status, out, errs := ctl(t, "check", "-cluster", "shop", "-seeds", members[0].Addr(), "-bind", "127.0.0.1:0", "-json")
	var found checkResult
	if err := json.Unmarshal([]byte(out), &found); err != nil || status != 0 || len(found.Members) != 3 || found.Problems == nil || len(found.Problems) > 0 {
		t.Errorf("status %d, %v: %s%s", status, err, out, errs)
	}
}

// TestCheckIgnoresChecks checks that another check does not count as a member, even if no other
// member is found.
func TestCheckIgnoresChecks(t *testing.T) {
	t.Parallel()
	nettest.InBubble(t, checkIgnoresChecks)
}

func checkIgnoresChecks(t testing.TB) {
	other := live.Join(t, 1, gossip.Config{Cluster: "shop", Zone: checkZone})[0]
	args := []string{"check", "-cluster", "shop", "-seeds", other.Addr(), "-bind", "127.0.0.1:0", "-for", "300ms"}
	if status, out, errs := ctl(t, args...); status != 1 || !strings.Contains(out, "has found no other member") {
		t.Errorf("only a check is there: status %d\n%s%s", status, out, errs)
	}
	live.Join(t, 1, gossip.Config{Cluster: "shop", Seeds: []string{other.Addr()}})
	if status, out, errs := ctl(t, args...); status != 0 || !strings.Contains(out, "shop has 2 members") {
		t.Errorf("a replica is there, too: status %d\n%s%s", status, out, errs)
	}
}

// TestCheckTriesKeys checks that an ambiguous key file is decoded in the way that the members use.
func TestCheckTriesKeys(t *testing.T) {
	t.Parallel()
	digits := []byte(strings.Repeat("0af1", 8)) // 32 bytes as they are, 16 in hex, 24 in base64
	inHex, err := hex.DecodeString(string(digits))
	if err != nil {
		t.Fatal(err)
	}
	for how, key := range map[string][]byte{"as it is": digits, "as hex": inHex, "all were tried": bytes.Repeat([]byte("o"), 32)} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			nettest.InBubble(t, func(t testing.TB) {
				members := live.Join(t, 2, gossip.Config{Cluster: "shop", Keys: [][]byte{key}})
				status, out, errs := ctl(t, "check", "-cluster", "shop", "-seeds", members[0].Addr(), "-bind", "127.0.0.1:0", "-for", "300ms", "-keys", write(t, digits))
				if (status != 0) != (how == "all were tried") || !strings.Contains(out, how) {
					t.Errorf("status %d, want %q:\n%s%s", status, how, out, errs)
				}
			})
		})
	}
}

// TestCheckPolicies checks that a member with another policy is named.
func TestCheckPolicies(t *testing.T) {
	t.Parallel()
	nettest.SkipUnderRace(t)
	nettest.OnLoopback(t, testCheckPolicies)
}

func testCheckPolicies(t testing.TB) {
	members := live.Join(t, 3, gossip.Config{Cluster: "shop"})
	for i, m := range members {
		g, err := failover.New("payments", failover.Config{
			Endpoints: []failover.Endpoint{{Name: "eu"}}, Cluster: m, Retry: retry.Policy{MaxAttempts: 2 + i/2},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = g.Close() })
	}
	want := "the replicas of murmurctl.test call the service payments with different policies: " + members[2].Health().Name + " (" + members[2].Addr() + ") differs from the others"
	status, out, errs := ctl(t, "check", "-cluster", "shop", "-seeds", members[0].Addr(), "-bind", "127.0.0.1:0")
	if status != 1 || !strings.Contains(out, want) || !strings.Contains(out, "compare Endpoints, Retry and DrainOver") {
		t.Errorf("status %d, want %q:\n%s%s", status, want, out, errs)
	}
}

// TestCheckPrograms checks that each program may call a service in its own way.
func TestCheckPrograms(t *testing.T) {
	t.Parallel()
	nettest.SkipUnderRace(t)
	nettest.OnLoopback(t, testCheckPrograms)
}

func testCheckPrograms(t testing.TB) {
	var seeds []string
	for program, timeout := range map[string]time.Duration{"checkout": 300 * time.Millisecond, "nightly": 5 * time.Second} {
		for _, m := range live.Join(t, 2, gossip.Config{Cluster: "shop", Program: program, Seeds: seeds}) {
			g, err := failover.New("payments", failover.Config{
				Endpoints: []failover.Endpoint{{Name: "eu"}}, Cluster: m, Retry: retry.Policy{AttemptTimeout: timeout},
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = g.Close() })
			seeds = []string{m.Addr()}
		}
	}
	status, out, errs := ctl(t, "check", "-cluster", "shop", "-seeds", seeds[0], "-bind", "127.0.0.1:0")
	if status != 0 || !strings.Contains(out, "shop has 5 members") || !strings.Contains(out, ": checkout (2) and nightly (2)\nno problems found") {
		t.Errorf("status %d:\n%s%s", status, out, errs)
	}
}

// TestLoopbackBind checks that a check binds to loopback only if all seeds are loopback addresses
// and no address is configured.
func TestLoopbackBind(t *testing.T) {
	t.Parallel()
	nettest.SkipUnderRace(t)
	nettest.OnLoopback(t, testLoopbackBind)
}

func testLoopbackBind(t testing.TB) {
	for _, tt := range []struct{ bind, advertise, seeds, want string }{
		{network.DefaultBind, "", "127.0.0.1:7960,localhost:7961", "127.0.0.1:7960"},
		{network.DefaultBind, "", "dns+localhost:7960", "127.0.0.1:7960"},
		{network.DefaultBind, "", "[::1]:7960", "[::1]:7960"},
		{network.DefaultBind, "", "127.0.0.1:7960,10.0.0.1:7960", ""},
		{network.DefaultBind, "", "dnssrv+shop", ""},
		{network.DefaultBind, "10.0.0.1", "127.0.0.1:7960", ""},
		{"0.0.0.0:7962", "", "127.0.0.1:7960", ""},
	} {
		if got := loopbackBind(&gossip.Config{Bind: tt.bind, Advertise: tt.advertise, Seeds: strings.Split(tt.seeds, ",")}); got != tt.want {
			t.Errorf("%+v: %q", tt, got)
		}
	}
	interfaces, err := net.InterfaceAddrs()
	if err != nil {
		t.Fatal(err)
	}
	own := map[string]bool{"127.0.0.2": false, "203.0.113.7": true}
	for _, a := range interfaces { // replicas advertise one of these, even if the seeds are on loopback
		own[a.(*net.IPNet).IP.String()] = false
	}
	for ip, want := range own {
		if isRemote(gossip.Member{Addr: net.JoinHostPort(ip, "7960")}) != want {
			t.Errorf("a member at %s is elsewhere: %v", ip, !want)
		}
	}
	members := live.Join(t, 2, gossip.Config{Cluster: "shop"})
	status, out, errs := ctl(t, "check", "-cluster", "shop", "-seeds", members[0].Addr())
	wantStatus := 0
	if strings.Contains(out, "127.0.0.1:7960 is in use") { // Another program on this machine has the default port.
		wantStatus = 1
	}
	if status != wantStatus || !strings.Contains(out, "this check at 127.0.0.1:") {
		t.Errorf("status %d:\n%s%s", status, out, errs)
	}
}

// TestPortTaken checks the message for another program that listens on the service's port.
func TestPortTaken(t *testing.T) {
	t.Parallel()
	nettest.SkipUnderRace(t)
	nettest.OnLoopback(t, testPortTaken)
}

func testPortTaken(t testing.TB) {
	members := live.Join(t, 2, gossip.Config{Cluster: "shop"})
	l := nettest.Listen(t)
	t.Cleanup(func() { _ = l.Close() })
	status, out, errs := ctl(t, "check", "-cluster", "shop", "-seeds", members[0].Addr(), "-bind", l.Addr().String())
	if want := l.Addr().String() + " is in use, but the other members know no replica on this host"; status != 1 || !strings.Contains(out, want) {
		t.Errorf("status %d, want %q:\n%s%s", status, want, out, errs)
	}
}

// TestDiagnose checks the messages for failures that a test cannot cause on one host.
func TestDiagnose(t *testing.T) {
	r := checkResult{Cluster: "shop", Address: "10.0.0.1:7960"}
	for i, name := range []string{"check", "web-1", "web-2", "web-3", "web-4"} {
		r.Members = append(r.Members, gossip.Member{Name: name, Addr: fmt.Sprintf("10.0.0.%d:7960", i+1)})
	}
	r.Members[0].Version, r.Members[1].Version = "v1.1.0", "v1.0.0"
	to := func(protocol string, inbound bool, bytes int, members ...int) (all []diagnostics.Unreachable) {
		for _, i := range members {
			all = append(all, diagnostics.Unreachable{Member: r.Members[i].Name, Addr: r.Members[i].Addr, Protocol: protocol, Inbound: inbound, Bytes: bytes, Error: "down"})
		}
		return all
	}
	r.diagnose(diagnostics.Health{Seeds: []diagnostics.Seed{{Seed: "dns+shop:7960", Error: "no such host"}}, LabelMismatches: 7}, diagnostics.Probed{
		Unreachable: slices.Concat(to("tcp", true, 0, 1, 2, 3, 4), to("tcp", false, 0, 3), to("udp", false, 0, 1, 2), to("udp", false, 1232, 4)),
		Ahead:       map[string]time.Duration{"web-1": 3 * time.Minute, "web-2": 3 * time.Minute, "web-3": 3*time.Minute + 400*time.Millisecond, "web-4": time.Hour},
		Seeds: []diagnostics.Unreachable{
			{Addr: "10.0.0.8:7960", Error: "dial tcp 10.0.0.8:7960: i/o timeout"}, {Addr: "10.0.0.9:7960", Error: "failed to join 10.0.0.9:7960: EOF"},
		},
	})
	var b bytes.Buffer
	if err := r.print(&b, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"the seed dns+shop:7960 resolves to no member: no such host",
		"7 packets or connections came from another cluster",
		"all 4 other members: connections from there to this host at 10.0.0.1:7960 fail",
		"web-3 (10.0.0.4:7960): connections from this host to there fail (down)",
		"web-1 (10.0.0.2:7960) and web-2 (10.0.0.3:7960): no response over UDP",
		"web-4 (10.0.0.5:7960): small UDP datagrams get there and back, but those of 1232 bytes get lost",
		"the clock of this host is 3m0s behind that of most members",
		"the clock of web-4 (10.0.0.5:7960) is 57m0s ahead of that of most members",
		"10.0.0.8:7960: no response (dial tcp 10.0.0.8:7960: i/o timeout)",
		"10.0.0.9:7960: a program listens there but closes the connection",
		"different versions, as during a rollout: v1.0.0, v1.1.0",
	} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("there is no %q in\n%s", want, &b)
		}
	}
	if strings.Contains(b.String(), "clock of web-1") {
		t.Errorf("the clock of most members is wrong:\n%s", &b)
	}
}

// TestDiagnoseOwnClock checks that this host's clock is reported as wrong although the replica on
// it agrees with the check.
func TestDiagnoseOwnClock(t *testing.T) {
	r := checkResult{Address: "10.0.0.1:40000", Members: []gossip.Member{
		{Name: "check", Addr: "10.0.0.1:40000"}, {Name: "web-1", Addr: "10.0.0.1:7960"}, {Name: "web-2", Addr: "10.0.0.2:7960"}, {Name: "web-3", Addr: "10.0.0.3:7960"},
	}}
	r.diagnoseClocks(map[string]time.Duration{"web-1": 0, "web-2": -2 * time.Minute, "web-3": -2 * time.Minute})
	if want := "the clock of this host is 2m0s ahead of that of most members"; len(r.Problems) != 1 || r.Problems[0].What != want {
		t.Errorf("got %+v, want %q", r.Problems, want)
	}
}

// TestNoteUnchecked checks that a member which has not reported its clock and policies is listed,
// unless it is already listed as unreachable.
func TestNoteUnchecked(t *testing.T) {
	r := checkResult{Members: []gossip.Member{{Name: "check", Self: true}, {Name: "told"}, {Name: "busy"}, {Name: "silent"}}}
	r.noteUnchecked(diagnostics.Probed{
		Ahead: map[string]time.Duration{"told": 0}, Unreachable: []diagnostics.Unreachable{{Member: "silent", Protocol: "udp"}},
	})
	if len(r.Notes) != 1 || !strings.HasPrefix(r.Notes[0], "busy: no response about clocks and policies") {
		t.Errorf("got %q, want a note about busy alone", r.Notes)
	}
}

// wide returns a text in UTF-16, as PowerShell's > writes it.
func wide(text string) []byte {
	all := []byte{0xff, 0xfe}
	for _, c := range utf16.Encode([]rune(text)) {
		all = binary.LittleEndian.AppendUint16(all, c)
	}
	return all
}

// TestReadKey checks the forms in which keys are kept in files.
func TestReadKey(t *testing.T) {
	key := bytes.Repeat([]byte{0x7f, 0x01}, 16)
	for name, content := range map[string][]byte{
		"as it is": key, "with a newline": append(bytes.Clone(key), '\n'), "from PowerShell": wide(hex.EncodeToString(key) + "\r\n"),
		"hex":    []byte(hex.EncodeToString(key) + "\n"),
		"xxd -p": []byte(hex.EncodeToString(key)[:60] + "\n" + hex.EncodeToString(key)[60:] + "\n"),
		"quoted": []byte("\"" + base64.StdEncoding.EncodeToString(key) + "\"\n"),
		"base64": []byte(base64.StdEncoding.EncodeToString(key) + "\r\n"), "for URLs": []byte(base64.RawURLEncoding.EncodeToString(key)),
	} {
		if got, err := readKey(write(t, content), io.Discard); err != nil || len(got) != 1 || !bytes.Equal(got[0].key, key) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
	for _, content := range []string{"", "short", strings.Repeat("x", 33)} {
		if got, err := readKey(write(t, []byte(content)), io.Discard); err == nil {
			t.Errorf("%q is taken for a key: %+v", content, got)
		}
	}
	text := hex.EncodeToString(key)
	if _, err := readKey(text, io.Discard); err == nil || strings.Contains(err.Error(), text) {
		t.Errorf("a key instead of a file: %v", err)
	}
}

// TestCombine checks that each decoding of one file is combined with each decoding of the other.
func TestCombine(t *testing.T) {
	a, b, c := keyDecoding{how: "a"}, keyDecoding{how: "b"}, keyDecoding{how: "c"}
	for _, test := range []struct{ files, want [][]keyDecoding }{
		{nil, [][]keyDecoding{nil}},
		{[][]keyDecoding{{a, b}}, [][]keyDecoding{{a}, {b}}},
		{[][]keyDecoding{{a, b}, {c}}, [][]keyDecoding{{a, c}, {b, c}}},
		{[][]keyDecoding{{a, b}, {c, a}}, [][]keyDecoding{{a, c}, {b, c}, {a, a}, {b, a}}},
	} {
		if got := combine(test.files); !reflect.DeepEqual(got, test.want) {
			t.Errorf("%v: got %v, want %v", test.files, got, test.want)
		}
	}
}

// TestWithoutPort checks that a check beside a replica does not claim that replica's address.
func TestWithoutPort(t *testing.T) {
	for advertise, want := range map[string]string{"": "", "127.0.0.1": "127.0.0.1", "127.0.0.1:7960": "127.0.0.1"} {
		if got, err := withoutPort(advertise); got != want || err != nil {
			t.Errorf("%q becomes %q, %v; want %q", advertise, got, err, want)
		}
	}
	for _, translated := range []string{"192.0.2.1", "192.0.2.1:7960"} {
		if got, err := withoutPort(translated); err == nil {
			t.Errorf("%q becomes %q, although no interface has it", translated, got)
		}
	}
}

func TestAnyPort(t *testing.T) {
	for bind, want := range map[string]string{
		"10.0.0.7:7960": "10.0.0.7:0", "10.0.0.7": "10.0.0.7:0", ":7960": ":0", "[::1]:7960": "[::1]:0", "::1": "[::1]:0", "[::1]": "[::1]:0",
	} {
		if got := anyPort(bind); got != want {
			t.Errorf("%q becomes %q, want %q", bind, got, want)
		}
	}
}

// TestCheckOtherKey checks that a replica with another key is not taken for one behind a closed port.
func TestCheckOtherKey(t *testing.T) {
	r := checkResult{Cluster: "shop", Address: "10.0.0.1:7960", Members: []gossip.Member{
		{Name: "check", Addr: "10.0.0.1:7960", Self: true}, {Name: "web-1", Addr: "10.0.0.2:7960"}, {Name: "web-2", Addr: "10.0.0.3:7960"},
	}}
	r.diagnose(diagnostics.Health{DecryptFailures: 60}, diagnostics.Probed{Unreachable: []diagnostics.Unreachable{
		{Member: "web-2", Addr: "10.0.0.3:7960", Protocol: "tcp", Error: "i/o timeout"},
		{Member: "web-1", Addr: "10.0.0.2:7960", Protocol: "udp"}, {Member: "web-2", Addr: "10.0.0.3:7960", Protocol: "udp"},
	}})
	var b bytes.Buffer
	if err := r.print(&b, false); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(b.String(), "✕ web-1 (10.0.0.2:7960): no response over UDP, while 60 packets") || len(r.Problems) != 2 ||
		!strings.Contains(b.String(), "✕ web-2 (10.0.0.3:7960): no response over TCP (i/o timeout) or UDP") {
		t.Error(&b)
	}
}

// TestCheckReplacedKey checks a cluster in which a key is being replaced, before and after the last member has the new one.
func TestCheckReplacedKey(t *testing.T) {
	t.Parallel()
	nettest.InBubble(t, checkReplacedKey)
}

func checkReplacedKey(t testing.TB) {
	old, next := bytes.Repeat([]byte("o"), 32), bytes.Repeat([]byte("n"), 32)
	oldFile, nextFile := write(t, old), write(t, next)
	members := live.Join(t, 2, gossip.Config{Cluster: "shop", Keys: [][]byte{old}})
	if err := members[0].SetKeys([][]byte{next, old}); err != nil {
		t.Fatal(err)
	}
	args := []string{"check", "-cluster", "shop", "-seeds", members[0].Addr(), "-bind", "127.0.0.1:0", "-keys", nextFile + "," + oldFile}
	says := "the members use the key in " + oldFile
	if status, out, errs := ctl(t, args...); status != 0 || !strings.Contains(out, says) {
		t.Errorf("one member lacks the key: status %d\n%s%s", status, out, errs)
	}
	if err := members[1].SetKeys([][]byte{next, old}); err != nil {
		t.Fatal(err)
	}
	for said := true; said; { // it may take the members some seconds, or more on a busy machine
		status, out, errs := ctl(t, args...)
		if said = strings.Contains(out, says); status != 0 {
			t.Fatalf("all members hold the key: status %d\n%s%s", status, out, errs)
		}
	}
}

// TestCheckFailsIfServiceWouldNotStart checks keys that the flag -keys accepts, but that
// gossip.Config.FromEnvironment does not decode.
func TestCheckFailsIfServiceWouldNotStart(t *testing.T) {
	key := bytes.Repeat([]byte("k"), 16)
	for name, tt := range map[string]struct {
		variable string
		file     []byte
		want     string
	}{
		"base64":              {"GOSSIP_KEY_FILE", []byte(base64.RawStdEncoding.EncodeToString(key)), "would not start: GOSSIP_KEY_FILE names"},
		"hex of a valid size": {"GOSSIP_KEY_FILE", []byte(hex.EncodeToString(key)), "would not join"},
		"misspelt variable":   {"GOSSIP_KEYFILE", key, "would not start: gossip: GOSSIP_KEYFILE is set"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(tt.variable, write(t, tt.file))
			nettest.InBubble(t, func(t testing.TB) {
				members := live.Join(t, 1, gossip.Config{Cluster: "shop", Keys: [][]byte{key}})
				status, out, errs := ctl(t, "check", "-cluster", "shop", "-seeds", members[0].Addr(), "-bind", "127.0.0.1:0", "-for", "300ms")
				if status != 1 || !strings.Contains(out, tt.want) || strings.Contains(out, "no problems found") {
					t.Errorf("status %d:\n%s%s", status, out, errs)
				}
			})
		})
	}
}

func TestCheckWarnsOfOtherPorts(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "shop", Program: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
		c := gossip.Config{Cluster: "shop", Program: "billing", Bind: "127.0.0.1:0", Seeds: []string{members[0].Addr()}, Logger: slog.New(slog.DiscardHandler)}
		for i, member := range append(members, live.Join(t, 1, c)...) {
			g, err := failover.New("cache", failover.Config{Cluster: member, ActivePassive: &failover.ActivePassive{TwoWay: true}, Endpoints: []failover.Endpoint{
				{Name: "a", URL: fmt.Sprint("redis://a.test:", 6379+i)}, {Name: "b", URL: fmt.Sprint("redis://b.test:", 6379+i)},
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
		}
		time.Sleep(10 * time.Second)
		found, err := joinAndProbe(t.Context(), c, 5*time.Second)
		if err != nil || !strings.Contains(strings.Join(found.Notes, "\n"), `different ports of the same hosts for "cache"`) {
			t.Errorf("got %+v, %v", found, err)
		}
	})
}
