package main

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

// ctl runs murmurctl and returns its exit status and what it printed.
func ctl(t testing.TB, args ...string) (status int, out, errs string) {
	t.Helper()
	var o, e bytes.Buffer
	status = run(t.Context(), args, &o, &e)
	return status, o.String(), e.String()
}

// useTestNetwork makes murmurctl reach consoles over the test's network. The test must not be parallel.
func useTestNetwork(t testing.TB) {
	was := http.DefaultClient
	http.DefaultClient = nettest.Client(t)
	t.Cleanup(func() { http.DefaultClient = was })
}

// member starts a cluster of one member that accepts an operator's key, and returns the member
// and the URL of its console.
func member(t testing.TB, operator ed25519.PublicKey) (c *gossip.Cluster, page string) {
	t.Helper()
	return memberFor(t, map[string]string{"ada": "s3cret"}, operator)
}

// memberFor is member for several people, who have a token each.
func memberFor(t testing.TB, tokens map[string]string, operators ...ed25519.PublicKey) (c *gossip.Cluster, page string) {
	t.Helper()
	c, err := gossip.Join(t.Context(), gossip.Config{
		Cluster: "shop", Bind: "127.0.0.1:0", Operators: operators, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	s := nettest.NewServer(t, http.StripPrefix("/debug/murmuration", console.Handler(c, console.Options{
		Authorize: console.Bearer(tokens), Logger: slog.New(slog.DiscardHandler),
	})))
	t.Cleanup(func() { _ = c.Close() })
	calls(t, c, "payments", failover.Endpoint{Name: "eu"}, failover.Endpoint{Name: "us"})
	return c, s.URL + "/debug/murmuration/"
}

// calls makes the member a client of a service.
func calls(t testing.TB, c *gossip.Cluster, service string, endpoints ...failover.Endpoint) *failover.Group {
	t.Helper()
	g, err := failover.New(service, failover.Config{Cluster: c, Endpoints: endpoints})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

// operator makes an operator's key, and a member that accepts its overrides. It returns the key's
// file, the member, and the URL of its console.
func operator(t testing.TB) (file string, c *gossip.Cluster, page string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "operator.pem")
	_, printed, errs := ctl(t, "keygen", "-out", file)
	pub, err := gossip.ParseOperator(printed)
	if err != nil {
		t.Fatal(err, errs)
	}
	c, page = member(t, pub)
	t.Setenv("MURMURCTL_TOKEN", "s3cret")
	return file, c, page
}

// TestFromKeyToRevocation takes the steps of an operator with a real member: it creates a key,
// and places, lists and revokes an override.
func TestFromKeyToRevocation(t *testing.T) {
	file := filepath.Join(t.TempDir(), "operator.pem")
	status, printed, errs := ctl(t, "keygen", "-out", file)
	if status != 0 {
		t.Fatal(errs)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
	if status, _, _ := ctl(t, "keygen", "-out", file); status != 1 {
		t.Error("keygen wrote over a key")
	}
	if _, again, _ := ctl(t, "public", "-key", file); again != printed {
		t.Errorf("public printed %q, keygen %q", again, printed)
	}
	pub, err := gossip.ParseOperator(printed)
	if err != nil {
		t.Fatal(err)
	}
	c, page := member(t, pub)

	order := []string{
		"place", "-console", page, "-key", file, "-cluster", "shop", "-kind", "force-open", "-service", "payments", "-endpoint", "eu",
		"-for", "30m", "-author", "ada", "-reason", "deploy 4711 corrupts carts",
	}
	if status, _, errs := ctl(t, order...); status != 1 || !strings.Contains(errs, "MURMURCTL_TOKEN") || len(c.Overrides()) != 0 {
		t.Errorf("without a token: %d, %s", status, errs)
	}
	t.Setenv("MURMURCTL_TOKEN", "s3cret")
	if status, out, errs := ctl(t, order...); status != 0 || !strings.Contains(out, "in force: force-open of payments/eu") {
		t.Fatalf("%d, %s%s", status, out, errs)
	}
	o := c.Overrides()[0]
	if o.Author != "ada" || o.Reason != "deploy 4711 corrupts carts" || o.Expires.Sub(o.Issued).Minutes() != 30 {
		t.Errorf("%+v", o)
	}
	elsewhere := slices.Clone(order)
	elsewhere[slices.Index(elsewhere, "shop")] = "another"
	if status, _, errs := ctl(t, elsewhere...); status != 1 || !strings.Contains(errs, "another") || len(c.Overrides()) != 1 {
		t.Errorf("signed for another cluster: %d, %s", status, errs)
	}
	if _, out, _ := ctl(t, "list", "-console", page); !strings.Contains(out, o.ID) || !strings.Contains(out, "payments/eu") {
		t.Errorf("list printed %s", out)
	}
	if status, _, errs := ctl(t, "revoke", "-console", page, "-key", file, "-cluster", "shop", "-id", "nope", "-author", "bob", "-reason", "x"); status != 1 || !strings.Contains(errs, "nope") {
		t.Errorf("%d, %s", status, errs)
	}
	if status, _, errs := ctl(t, "revoke", "-console", page, "-key", file, "-cluster", "shop", "-id", o.ID[:6], "-author", "bob", "-reason", "rolled back"); status != 0 || len(c.Overrides()) != 0 {
		t.Errorf("%d, %s", status, errs)
	}
	if _, out, _ := ctl(t, "list", "-console", page); !strings.Contains(out, "no override is in force in cluster shop") {
		t.Errorf("list printed %s", out)
	}
}

// TestLaterKinds checks that murmurctl lists and revokes an override whose kind this version
// does not know, but does not place one.
func TestLaterKinds(t *testing.T) {
	file := filepath.Join(t.TempDir(), "operator.pem")
	_, printed, errs := ctl(t, "keygen", "-out", file)
	pub, err := gossip.ParseOperator(printed)
	if err != nil {
		t.Fatal(err, errs)
	}
	key, err := privateKey(file, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	c, page := member(t, pub)
	t.Setenv("MURMURCTL_TOKEN", "s3cret")
	now := time.Now()
	o := gossip.Override{
		ID: override.NewID(), Version: 1, Kind: 200, Service: "payments", Author: "ada", Reason: "too much of it",
		Issued: now, Expires: now.Add(time.Hour),
	}
	order, err := wire.AppendOverrideBody(nil, &o)
	if err != nil {
		t.Fatal(err)
	}
	if _, note, err := (&remote{at: page}).place(t.Context(), override.Sealed(key, "shop", append(order, 1))); err != nil || !strings.Contains(note, "does not know overrides of kind-200") {
		t.Fatalf("%q, %v", note, err)
	}
	if _, out, _ := ctl(t, "list", "-console", page); !strings.Contains(out, o.ID) || !strings.Contains(out, "kind-200, not obeyed there") {
		t.Errorf("list printed %s", out)
	}
	for kind, says := range map[string]string{"kind-200": "none of those that this version knows: freeze", "thaw": "the kinds are freeze, force-closed"} {
		if status, _, errs := ctl(t, "place", "-console", page, "-key", file, "-cluster", "shop", "-kind", kind, "-service", "payments", "-author", "ada", "-reason", "x"); status != 1 || !strings.Contains(errs, says) {
			t.Errorf("placed %s: %d, %s", kind, status, errs)
		}
	}
	if status, out, errs := ctl(t, "revoke", "-console", page, "-key", file, "-cluster", "shop", "-id", o.ID[:6], "-author", "bob", "-reason", "enough"); status != 0 || len(c.Overrides()) != 0 || !strings.Contains(out, "revoked: kind-200 of payments") {
		t.Errorf("%d, %s%s", status, out, errs)
	}
}

// TestRevokeOneOfTwo places the same override twice, as two people may in an incident. Revoking one
// must warn that the other is still in force.
func TestRevokeOneOfTwo(t *testing.T) {
	file, c, page := operator(t)
	for _, scope := range [][]string{{"-endpoint", "eu"}, nil} {
		order := []string{"place", "-console", page, "-key", file, "-cluster", "shop", "-kind", "force-open", "-service", "payments", "-author", "ada", "-reason", "x"}
		if status, _, errs := ctl(t, append(order, scope...)...); status != 0 {
			t.Fatal(errs)
		}
	}
	for left := 1; left >= 0; left-- {
		status, _, errs := ctl(t, "revoke", "-console", page, "-key", file, "-cluster", "shop", "-id", c.Overrides()[0].ID, "-author", "bob", "-reason", "x")
		all := c.Overrides()
		if status != 0 || len(all) != left || strings.Contains(errs, "another override is still in force") != (left > 0) {
			t.Errorf("%d, %d left in force: %s", status, len(all), errs)
		}
	}
}

func TestWrongUsage(t *testing.T) {
	for _, tc := range []struct {
		args   string
		status int
		says   string
	}{
		{"", 2, "keygen"},
		{"explode", 2, "usage"},
		{"place", 2, "-console, -key, -cluster, -kind, -service, -reason"},
		{"list -console", 2, "-console"},
		{"list -console x", 1, "not a URL"},
		{"list -console http://" + clustertest.RefusingAddr(t), 1, "refused"},
		{"list extra -console", 2, "-console"},
		{"public -key /nonexistent", 1, "no such file"},
		{"list -h", 0, "-console"},
	} {
		status, out, errs := ctl(t, strings.Fields(tc.args)...)
		if status != tc.status || !strings.Contains(out+errs, tc.says) {
			t.Errorf("%q: %d, %s%s", tc.args, status, out, errs)
		}
	}
}

// TestRedirect checks that an override does not count as placed if a proxy redirects the request,
// which turns it into one that only reads.
func TestRedirect(t *testing.T) {
	pub, _, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	c, page := member(t, pub)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, strings.TrimSuffix(page, "/")+"/api/v1/overrides", http.StatusMovedPermanently)
	}))
	defer proxy.Close()
	_, _, err = (&remote{at: proxy.URL}).place(t.Context(), []byte("signed"))
	if err == nil || !strings.Contains(err.Error(), "redirects to "+page) || len(c.Overrides()) != 0 {
		t.Error(err)
	}
}

// TestLocalRules checks that a local-rules override covers one service or all services, but not a
// single endpoint.
func TestLocalRules(t *testing.T) {
	file, c, page := operator(t)
	order := []string{"place", "-console", page, "-key", file, "-cluster", "shop", "-kind", "local-rules", "-service", "*", "-author", "ada", "-reason", "to compare"}
	if status, _, errs := ctl(t, append(order, "-endpoint", "eu")...); status != 1 || len(c.Overrides()) != 0 {
		t.Errorf("for one endpoint: %d, %s", status, errs)
	}
	if status, out, errs := ctl(t, order...); status != 0 || errs != "" || !strings.Contains(out, "in force: local-rules of all services until") {
		t.Errorf("%d, %s%s", status, out, errs)
	}
	if shadow := c.Health().Shadow; !strings.Contains(shadow, "to compare") {
		t.Errorf("the member follows the cluster: %q", shadow)
	}
}

// TestContradiction checks that murmurctl requires a confirmation before it signs an override that
// overrules another person's.
func TestContradiction(t *testing.T) {
	file, c, page := operator(t)
	order := func(kind, author string, more ...string) (int, string) {
		status, out, errs := ctl(t, append([]string{
			"place", "-console", page, "-key", file, "-cluster", "shop", "-kind", kind, "-service", "payments", "-endpoint", "eu",
			"-author", author, "-reason", "deploy 4711 corrupts carts",
		}, more...)...)
		return status, out + errs
	}
	if status, says := order("force-open", "ada"); status != 0 {
		t.Fatal(says)
	}
	id := c.Overrides()[0].ID[:4]
	status, says := order("force-closed", "bob")
	if status != 1 || len(c.Overrides()) != 1 || !strings.Contains(says, "not placed: this would overrule ada") || !strings.Contains(says, "-over "+id) {
		t.Errorf("%d, %s", status, says)
	}
	if status, says := order("force-closed", "bob", "-over", id); status != 0 || len(c.Overrides()) != 2 {
		t.Errorf("%d, %s", status, says)
	}
	if _, out, _ := ctl(t, "list", "-console", page); !strings.Contains(out, ", overruled by ") {
		t.Errorf("list printed %s", out)
	}
}

// TestSharedUser has two people share a login name. A different key or token still requires a
// confirmation before both zones are cut off, while a person's own overrides require none.
func TestSharedUser(t *testing.T) {
	var files []string
	var keys []ed25519.PublicKey
	for range 2 {
		file := filepath.Join(t.TempDir(), "operator.pem")
		_, printed, errs := ctl(t, "keygen", "-out", file)
		key, err := gossip.ParseOperator(printed)
		if err != nil {
			t.Fatal(err, errs)
		}
		files, keys = append(files, file), append(keys, key)
	}
	for _, tt := range []struct {
		name, token string
		key         int
		author      []string
		asked       bool
	}{
		{"another key", "a", 1, []string{"-author", "root"}, true},
		{"another token", "b", 0, []string{"-author", "root"}, true},
		{"another token, and no name", "b", 0, nil, true},
		{"the same person", "a", 0, []string{"-author", "root"}, false},
		{"the same person, and no name", "a", 0, nil, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, page := memberFor(t, map[string]string{"ada": "a", "bob": "b"}, keys...)
			order := func(endpoint, token string, key int) (int, string) {
				t.Setenv("MURMURCTL_TOKEN", token)
				status, out, errs := ctl(t, append([]string{
					"place", "-console", page, "-key", files[key], "-cluster", "shop", "-kind", "force-open",
					"-service", "payments", "-endpoint", endpoint, "-reason", "x",
				}, tt.author...)...)
				return status, out + errs
			}
			if status, says := order("eu", "a", 0); status != 0 {
				t.Fatal(says)
			}
			if status, says := order("us", tt.token, tt.key); (status != 0) != tt.asked || strings.Contains(says, "no endpoint of payments would be left") != tt.asked {
				t.Errorf("%d, %s", status, says)
			}
		})
	}
}

// TestAuthorName checks that the author has both the login name and the token's owner, since either
// may be shared.
func TestAuthorName(t *testing.T) {
	long := strings.Repeat("x", 60)
	for _, tt := range [][3]string{
		{"ada", "", "ada"}, {"ada", "ada", "ada"}, {"root", "ada", "ada"}, {"", "ada", "ada"}, {"ubuntu", "ada", "ubuntu (ada)"},
		{"ada", "on call", "ada (on call)"}, {long, "ada", "ada"},
	} {
		if got := authorName(tt[0], tt[1]); got != tt[2] {
			t.Errorf("user %q with the token of %q: %q, want %q", tt[0], tt[1], got, tt[2])
		}
	}
}

// TestColours uses names and reasons that contain terminal escape sequences.
func TestColours(t *testing.T) {
	file, _, page := operator(t)
	t.Setenv("MURMURCTL_TOKEN", "'s3cret'\n") // from a file of variables
	const red = "\x1b[31m"
	status, placed, errs := ctl(t, "place", "-console", page, "-key", file, "-cluster", "shop", "-kind", "force-open", "-service", "pay"+red, "-force", "-author", "ada", "-reason", "\u202eback")
	if status != 0 {
		t.Fatal(errs)
	}
	_, listed, _ := ctl(t, "list", "-console", page)
	_, _, wrong := ctl(t, "revoke", "-console", page, "-key", file, "-cluster", "shop", "-id", red, "-reason", "x")
	for _, text := range []string{placed, listed, wrong} {
		if strings.Contains(text, "\x1b") || !strings.Contains(text, "\uFFFD[31m") {
			t.Errorf("%q", text)
		}
	}
	if strings.Contains(listed, "\u202e") {
		t.Errorf("a reason runs backwards: %q", listed)
	}
}

// TestConsoleCannotInjectEscapes lists the overrides of an untrusted console.
func TestConsoleCannotInjectEscapes(t *testing.T) {
	const evil = "\x1b[31m\u202e\nID"
	for _, overrides := range []string{`[]`, `[{"id": "1\u001b[31m\u202e\nID", "kind": "freeze", "service": "*", "overruled_by": "\u001b[3", "overruled_by_author": "\u202e\n"}]`} {
		answer, err := json.Marshal(map[string]any{"cluster": evil, "overrides": json.RawMessage(overrides)})
		if err != nil {
			t.Fatal(err)
		}
		console := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(answer) }))
		defer console.Close()
		status, out, errs := ctl(t, "list", "-console", console.URL+"/")
		if status != 0 || strings.ContainsAny(out, "\x1b\u202e") || strings.Contains(out, "\nID") || !strings.Contains(out, "\uFFFD[3") {
			t.Errorf("%d: %q%s", status, out, errs)
		}
	}
}

func TestListAtAConsoleOfALaterRelease(t *testing.T) {
	console := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(`{"cluster": "shop", "overrides": [{"id": "12ab", "kind": "pause", "service": "*"}]}`))
	}))
	defer console.Close()
	status, out, errs := ctl(t, "list", "-console", console.URL+"/")
	if status != 0 || !strings.Contains(out, "12ab  pause  ") {
		t.Errorf("%d: %s%s", status, out, errs)
	}
}

// TestExposedKey checks that a world-readable key causes a warning but is accepted.
func TestExposedKey(t *testing.T) {
	file := filepath.Join(t.TempDir(), "operator.pem")
	if _, _, errs := ctl(t, "keygen", "-out", file); !strings.Contains(errs, file) {
		t.Fatal(errs)
	}
	for _, exposed := range []bool{false, true} {
		if status, out, errs := ctl(t, "public", "-key", file); status != 0 || out == "" || strings.Contains(errs, "every user of this host") != exposed {
			t.Errorf("exposed %v: %d, %s%s", exposed, status, out, errs)
		}
		if err := os.Chmod(file, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

func TestDurationWithoutUnit(t *testing.T) {
	if status, _, errs := ctl(t, "place", "-for", "30"); status != 2 || !strings.Contains(errs, "such as 30s, 30m or 1h30m") {
		t.Errorf("%d, %s", status, errs)
	}
}

// TestAllServices places an override for all services with a kind that does not support that.
func TestAllServices(t *testing.T) {
	file, c, page := operator(t)
	status, _, errs := ctl(t, "place", "-console", page, "-key", file, "-cluster", "shop", "-kind", "freeze", "-service", "*", "-author", "ada", "-reason", "x")
	if status != 1 || len(c.Overrides()) != 0 || !strings.Contains(errs, "place a freeze for each service") {
		t.Errorf("%d, %s", status, errs)
	}
}

// TestAuthorRoot places an override with the shared login name root.
func TestAuthorRoot(t *testing.T) {
	file, c, page := operator(t)
	for author, noted := range map[string]bool{"root": true, "ada": false} {
		status, _, errs := ctl(t, "place", "-console", page, "-key", file, "-cluster", "shop", "-kind", "freeze", "-service", author, "-force", "-author", author, "-reason", "x")
		if status != 0 || strings.Contains(errs, "give your name with -author") != noted {
			t.Errorf("%s: %d, %s", author, status, errs)
		}
	}
	if len(c.Overrides()) != 2 {
		t.Errorf("%+v", c.Overrides())
	}
}

// TestClockSkew places an override through a console whose clock differs from this host's.
func TestClockSkew(t *testing.T) {
	nettest.OnLoopback(t, testClockSkew)
}

func testClockSkew(t testing.TB) {
	useTestNetwork(t)
	file, c, page := operator(t)
	member, err := url.Parse(page)
	if err != nil {
		t.Fatal(err)
	}
	to := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: member.Scheme, Host: member.Host})
	to.Transport = nettest.Client(t).Transport
	var ahead time.Duration
	to.ModifyResponse = func(r *http.Response) error {
		r.Header.Set("Date", time.Now().Add(ahead).UTC().Format(http.TimeFormat))
		return nil
	}
	s := nettest.NewServer(t, to)
	order := func(life string) (int, string) {
		status, out, errs := ctl(t, "place", "-console", s.URL+member.Path, "-key", file, "-cluster", "shop", "-kind", "freeze", "-service", "payments",
			"-for", life, "-author", "ada", "-reason", "x")
		return status, out + errs
	}
	for _, tt := range []struct {
		ahead  time.Duration
		life   string
		placed bool
		says   string
	}{
		{0, "2s", true, ""},
		{90 * time.Second, "1m", false, "apart; synchronize them"}, // the override would have expired there
		{-2 * time.Minute, "1m", false, "apart; synchronize them"}, // the override would not have begun there
		{10 * time.Minute, "1h", true, " behind that of the console's host"},
		{-45 * time.Second, "1h", true, " ahead of that of the console's host"},
	} {
		ahead = tt.ahead
		was := len(c.Overrides())
		status, says := order(tt.life)
		if placed := len(c.Overrides()) > was; placed != tt.placed || (status == 0) != placed || !strings.Contains(says, tt.says) || tt.says == "" && strings.Contains(says, "clock") {
			t.Errorf("%v ahead, for %s: %d, %s", tt.ahead, tt.life, status, says)
		}
	}
	ahead = 10 * time.Minute
	if _, out, errs := ctl(t, "list", "-console", s.URL+member.Path); strings.Contains(out, "  1h") || strings.Contains(out, "  59m") || !strings.Contains(errs, "ENDS IN goes by the latter") {
		t.Errorf("%s%s", out, errs)
	}
}

// TestListSeveral compares the overrides of several members, one of which trusts different
// operators.
func TestListSeveral(t *testing.T) {
	file, c, page := operator(t)
	_, _, same := operator(t)
	if status, out, errs := ctl(t, "list", "-console", page+", "+same); status != 0 || !strings.Contains(out, "no override") {
		t.Errorf("none: %d, %s%s", status, out, errs)
	}
	if status, _, errs := ctl(t, "place", "-console", page, "-key", file, "-cluster", "shop", "-kind", "freeze", "-service", "payments", "-author", "ada", "-reason", "x"); status != 0 {
		t.Fatal(errs)
	}
	id := c.Overrides()[0].ID
	for _, consoles := range []string{page + "," + same, same + "," + page} {
		status, out, errs := ctl(t, "list", "-console", consoles)
		if want := same + " does not have " + id[:4] + " (freeze of payments)"; status != 1 || !strings.Contains(errs, want) || strings.Contains(out, id) != strings.HasPrefix(consoles, page) {
			t.Errorf("%d, want %q: %s%s", status, want, out, errs)
		}
	}
	if status, out, errs := ctl(t, "list", "-console", page+","+page); status != 0 || !strings.Contains(out, id) {
		t.Errorf("all have it: %d, %s%s", status, out, errs)
	}
}
