package console_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

func operatorKey(n byte) (ed25519.PrivateKey, ed25519.PublicKey) {
	k := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{n}, ed25519.SeedSize))
	return k, k.Public().(ed25519.PublicKey)
}

// one starts a cluster of one member, and its console.
func one(t *testing.T, o console.Options, operators ...ed25519.PublicKey) (*gossip.Cluster, *httptest.Server) {
	t.Helper()
	c, err := gossip.Join(t.Context(), gossip.Config{
		Cluster: "shop", Bind: "127.0.0.1:0", Operators: operators, Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	s := httptest.NewServer(console.Handler(c, o))
	t.Cleanup(func() {
		s.Close()
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	})
	return c, s
}

// post sends an override, and returns the status and the decoded response.
func post(t *testing.T, url string, order any, header ...string) (int, map[string]any) {
	t.Helper()
	body, err := json.Marshal(order)
	if err != nil {
		t.Fatal(err)
	}
	if s, ok := order.(string); ok {
		body = []byte(s)
	}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/api/v1/overrides", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	var answer map[string]any
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil {
		t.Fatalf("%s: %v", resp.Status, err)
	}
	return resp.StatusCode, answer
}

type asked map[string]any

func wish() asked {
	return asked{"kind": "force-open", "service": "payments", "endpoint": "eu", "reason": "the deploy went wrong", "seconds": 600}
}

const bearer, letMeIn = "Authorization", "Bearer s3cret"

// TestPlaceAndRevoke places and revokes an override with a bearer token. The author is the owner of
// the token, whatever the request claims. Each request is logged, but never the token.
func TestPlaceAndRevoke(t *testing.T) {
	key, pub := operatorKey(1)
	var log bytes.Buffer
	c, s := one(t, console.Options{
		Authorize: console.Bearer(map[string]string{"ada": "s3cret", "nobody": ""}), Signer: key,
		Logger: slog.New(slog.NewTextHandler(&log, nil)),
	}, pub)
	w := wish()
	w["author"] = "mallory"
	status, answer := post(t, s.URL, w, bearer, letMeIn)
	all := c.Overrides()
	if status != http.StatusCreated || len(all) != 1 {
		t.Fatalf("%d: %v; in force: %v", status, answer, all)
	}
	if o := all[0]; o.Author != "ada" || o.Kind != gossip.ForceOpen || o.Service != "payments" || o.Endpoint != "eu" ||
		o.Reason != "the deploy went wrong" || o.Expires.Sub(o.Issued) != 10*time.Minute {
		t.Errorf("%+v", o)
	}
	if status, answer = post(t, s.URL, asked{"revoke": "00", "reason": "x"}, bearer, letMeIn); status != http.StatusNotFound {
		t.Errorf("%d: %v", status, answer)
	}
	if status, answer = post(t, s.URL, asked{"revoke": all[0].ID, "reason": "all is well"}, bearer, "bearer s3cret"); status != http.StatusCreated || answer["note"] != "" || len(c.Overrides()) != 0 {
		t.Errorf("%d: %v; in force: %v", status, answer, c.Overrides())
	}
	if text := log.String(); strings.Count(text, "by=ada") != 3 || strings.Contains(text, "s3cret") {
		t.Errorf("logged:\n%s", text)
	}
}

// TestRevokeWithoutReason checks that the error is about revoking, and that the override stays in force.
func TestRevokeWithoutReason(t *testing.T) {
	key, pub := operatorKey(1)
	options := quiet
	options.Authorize = console.Bearer(map[string]string{"ada": "s3cret"})
	options.Signer = key
	c, s := one(t, options, pub)
	if status, answer := post(t, s.URL, wish(), bearer, letMeIn); status != http.StatusCreated {
		t.Fatalf("%d: %v", status, answer)
	}
	status, answer := post(t, s.URL, asked{"revoke": c.Overrides()[0].ID}, bearer, letMeIn)
	text, _ := answer["error"].(string)
	if status != http.StatusBadRequest || !strings.Contains(text, "who revoked this override") || strings.Contains(text, "place") {
		t.Errorf("%d: %v", status, answer)
	}
	if n := len(c.Overrides()); n != 1 {
		t.Errorf("%d overrides are in force", n)
	}
}

// TestOverridesRefused checks that a refused request changes nothing and gets the right status.
func TestOverridesRefused(t *testing.T) {
	key, pub := operatorKey(1)
	other, _ := operatorKey(2)
	o := console.Options{Authorize: console.Bearer(map[string]string{"ada": "s3cret"})}
	c, takes := one(t, o, pub)
	_, readOnly := one(t, console.Options{}, pub)
	o.Signer = key
	_, signs := one(t, o, pub)
	_, foreign := one(t, o) // its member has no operators, so it does not accept the key
	sign := func(k ed25519.PrivateKey) asked {
		b, err := gossip.SignOverride(k, "shop", gossip.Override{
			Kind: gossip.Freeze, Service: "payments", Author: "ada", Reason: "look at it", Issued: time.Now(), Expires: time.Now().Add(time.Minute),
		})
		if err != nil {
			t.Fatal(err)
		}
		return asked{"signed": b}
	}
	long, vague := wish(), wish()
	long["seconds"] = 90_000
	vague["reason"] = " "
	for _, tc := range []struct {
		what   string
		at     *httptest.Server
		order  any
		status int
		header []string
	}{
		{"read-only", readOnly, sign(key), 403, []string{bearer, letMeIn}},
		{"no token", signs, wish(), 401, nil},
		{"wrong token", signs, wish(), 401, []string{bearer, "Bearer s3cre"}},
		{"no bearer", signs, wish(), 401, []string{bearer, "s3cret"}},
		{"another page's", signs, wish(), 403, []string{bearer, letMeIn, "Sec-Fetch-Site", "cross-site"}},
		{"another origin", signs, wish(), 403, []string{bearer, letMeIn, "Origin", "http://evil.example"}},
		{"a form's", signs, wish(), 415, []string{bearer, letMeIn, "Content-Type", "text/plain"}},
		{"too large", signs, strings.Repeat(" ", 9<<10), 413, []string{bearer, letMeIn}},
		{"no JSON", signs, "kind=freeze", 400, []string{bearer, letMeIn}},
		{"unknown kind", signs, asked{"kind": "panic"}, 400, []string{bearer, letMeIn}},
		{"over a day", signs, long, 400, []string{bearer, letMeIn}},
		{"no reason", signs, vague, 400, []string{bearer, letMeIn}},
		{"not signed", takes, wish(), 403, []string{bearer, letMeIn}},
		{"signed by another", takes, sign(other), 422, []string{bearer, letMeIn}},
		{"unknown to the member", foreign, wish(), 422, []string{bearer, letMeIn}},
	} {
		status, answer := post(t, tc.at.URL, tc.order, tc.header...)
		if why, _ := answer["error"].(string); status != tc.status || why == "" {
			t.Errorf("%s: %d %v, want %d", tc.what, status, answer, tc.status)
		}
	}
	if len(c.Overrides()) != 0 {
		t.Errorf("in force: %v", c.Overrides())
	}
	if status, answer := post(t, takes.URL, sign(key), bearer, letMeIn); status != 201 || len(c.Overrides()) != 1 {
		t.Errorf("signed: %d %v", status, answer)
	}
	var told struct {
		Writable, Signs bool
		Overrides       []gossip.Override
	}
	resp, err := http.Get(takes.URL + "/api/v1/overrides")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	if err := json.NewDecoder(resp.Body).Decode(&told); err != nil || !told.Writable || told.Signs || len(told.Overrides) != 1 || told.Overrides[0].Author != "ada" {
		t.Errorf("%v, %+v", err, told)
	}
}

// TestLaterKinds checks that an override of a kind that this member does not know is listed, and
// that it can be revoked on the page.
func TestLaterKinds(t *testing.T) {
	key, pub := operatorKey(1)
	c, s := one(t, console.Options{Authorize: console.Bearer(map[string]string{"ada": "s3cret"}), Signer: key}, pub)
	now := time.Now()
	o := gossip.Override{
		ID: override.NewID(), Version: 1, Kind: 200, Service: "payments", Author: "ada", Reason: "too much of it", Issued: now, Expires: now.Add(time.Hour),
	}
	order, err := wire.AppendOverrideBody(nil, &o)
	if err != nil {
		t.Fatal(err)
	}
	status, answer := post(t, s.URL, asked{"signed": override.Sealed(key, "shop", append(order, 1, 2))}, bearer, letMeIn)
	placed, _ := answer["override"].(map[string]any)
	if note, _ := answer["note"].(string); status != http.StatusCreated || placed["kind"] != "kind-200" || !strings.Contains(note, "does not know") {
		t.Fatalf("%d: %v", status, answer)
	}
	if status, answer := post(t, s.URL, wish(), bearer, letMeIn); status != http.StatusCreated {
		t.Fatalf("%d: %v", status, answer)
	}
	for _, path := range []string{"overrides", "snapshot"} {
		_, body := get(t, s.URL+"/api/v1/"+path)
		var told struct {
			Overrides []map[string]any `json:"overrides"`
		}
		if err := json.Unmarshal([]byte(body), &told); err != nil || len(told.Overrides) != 2 {
			t.Fatalf("%s: %s, %v", path, body, err)
		}
		isLater := func(l map[string]any) bool {
			return l["kind"] == "kind-200" && l["id"] == o.ID && l["reason"] == o.Reason
		}
		if !slices.ContainsFunc(told.Overrides, isLater) {
			t.Errorf("%s: %+v", path, told)
		}
	}
	if status, answer := post(t, s.URL, asked{"revoke": o.ID, "reason": "enough"}, bearer, letMeIn); status != http.StatusCreated || len(c.Overrides()) != 1 {
		t.Errorf("%d: %v", status, answer)
	}
}

func TestOptions(t *testing.T) {
	key, _ := operatorKey(1)
	for _, o := range []console.Options{{Signer: key}, {Signer: key[:5], Authorize: console.Bearer(nil)}} {
		if o.Validate() == nil {
			t.Errorf("accepted %+v", o)
		}
	}
	defer func() {
		if recover() == nil {
			t.Error("Handler took bad Options")
		}
	}()
	console.Handler(nil, console.Options{Signer: key})
}

// TestOverrideForAllServices places an override for all services, which only one kind supports.
func TestOverrideForAllServices(t *testing.T) {
	key, pub := operatorKey(1)
	_, s := one(t, console.Options{Authorize: console.Bearer(map[string]string{"ada": "a"}), Signer: key}, pub)
	for kind, says := range map[string]string{"freeze": "this has no effect, since only local-rules can be for all services", "local-rules": ""} {
		status, answer := post(t, s.URL, asked{"kind": kind, "service": "*", "reason": "x", "seconds": 600}, bearer, "Bearer a")
		if note, _ := answer["note"].(string); status != http.StatusCreated || !strings.Contains(note, says) || says == "" && note != "" {
			t.Errorf("%s: %d, %v", kind, status, answer)
		}
	}
}

// TestOverrideInShadowMode checks that the author is warned if the member is in shadow mode and
// ignores the override.
func TestOverrideInShadowMode(t *testing.T) {
	key, pub := operatorKey(1)
	c, s := one(t, console.Options{Authorize: console.Bearer(map[string]string{"ada": "a"}), Signer: key}, pub)
	g, err := failover.New("payments", failover.Config{Cluster: c, Endpoints: []failover.Endpoint{{Name: "eu"}}, Shadow: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = g.Close() }()
	for kind, says := range map[string]string{"force-open": "this one is in shadow mode and obeys no override", "local-rules": ""} {
		status, answer := post(t, s.URL, asked{"kind": kind, "service": "payments", "reason": "x", "seconds": 600}, bearer, "Bearer a")
		if note, _ := answer["note"].(string); status != http.StatusCreated || !strings.Contains(note, says) || says == "" && note != "" {
			t.Errorf("%s: %d, %v", kind, status, answer)
		}
	}
}
