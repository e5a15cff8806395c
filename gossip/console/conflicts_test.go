package console_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
)

// TestContradictions has two people place conflicting overrides. The second must confirm, and the
// list then shows which override takes precedence.
func TestContradictions(t *testing.T) {
	for _, tt := range []struct {
		first, second string // kind and endpoint
		author        string // of the second; the first one is Ada's
		says          string // "": no confirmation is required
		overruled     bool   // the first override then has no effect
	}{
		{"force-open eu", "force-closed eu", "bob", `overrule ada, who placed force-open of payments/eu`, true},
		{"drain eu", "drain us", "bob", "no endpoint of payments would be left, because of ada", false},
		{"force-open eu", "force-open us", "bob", "no endpoint of payments would be left, because of ada", false},
		{"force-open eu", "force-open eu", "bob", "", true},
		{"force-open eu", "retries-off us", "bob", "", false},
		{"force-open eu", "force-closed eu", "ada", "", true},
	} {
		t.Run(tt.first+", "+tt.second+" by "+tt.author, func(t *testing.T) {
			key, pub := operatorKey(1)
			c, s := one(t, console.Options{Authorize: console.Bearer(map[string]string{"ada": "a", "bob": "b"}), Signer: key}, pub)
			g, err := failover.New("payments", failover.Config{Cluster: c, Endpoints: []failover.Endpoint{{Name: "eu"}, {Name: "us"}}})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = g.Close() }()
			first := gossip.Override{Service: "payments", Author: "ada", Reason: "deploy 4711", Issued: time.Now().Add(-4 * time.Second), Expires: time.Now().Add(time.Hour)}
			kind, endpoint, _ := strings.Cut(tt.first, " ")
			if first.Endpoint = endpoint; first.Kind.UnmarshalText([]byte(kind)) != nil {
				t.Fatal(kind)
			}
			signed, err := gossip.SignOverride(key, "shop", first)
			if err != nil {
				t.Fatal(err)
			}
			if first, err = c.PlaceOverride(signed); err != nil {
				t.Fatal(err)
			}
			order := func(over any) (int, map[string]any) {
				kind, endpoint, _ := strings.Cut(tt.second, " ")
				w := asked{"kind": kind, "service": "payments", "endpoint": endpoint, "reason": "it is too nervous", "seconds": 600, "over": over}
				return post(t, s.URL, w, bearer, "Bearer "+tt.author[:1])
			}
			status, answer := order("")
			if text, _ := answer["error"].(string); !strings.Contains(text, tt.says) || tt.says != "" && status != http.StatusConflict {
				t.Fatalf("%d, %v", status, answer)
			}
			if tt.says != "" {
				if n := len(c.Overrides()); n != 1 {
					t.Errorf("%d orders are in force after the question", n)
				}
				status, answer = order("ffff, " + first.ID[:4])
			}
			if status != http.StatusCreated {
				t.Errorf("placed: %d, %v", status, answer)
			}
			var told struct {
				Overrides []struct {
					gossip.Override
					By string `json:"overruled_by"`
				}
			}
			_, body := get(t, s.URL+"/api/v1/overrides")
			if err := json.Unmarshal([]byte(body), &told); err != nil || len(told.Overrides) != 2 {
				t.Fatal(err, body)
			}
			for _, o := range told.Overrides {
				if (o.By != "") != (tt.overruled && o.ID == first.ID) {
					t.Errorf("%v by %s is overruled by %q", o.Kind, o.Author, o.By)
				}
			}
		})
	}
}

// TestNoConfirmationWithoutOver checks that clients which do not support confirmations can still
// place overrides.
func TestNoConfirmationWithoutOver(t *testing.T) {
	key, pub := operatorKey(1)
	c, s := one(t, console.Options{Authorize: console.Bearer(map[string]string{"ada": "a", "bob": "b"}), Signer: key}, pub)
	for _, o := range []asked{{"kind": "force-open"}, {"kind": "force-closed"}} {
		o["service"], o["reason"], o["seconds"] = "payments", "x", 600
		token := map[string]string{"force-open": "Bearer a", "force-closed": "Bearer b"}[o["kind"].(string)]
		if status, answer := post(t, s.URL, o, bearer, token); status != http.StatusCreated {
			t.Errorf("%d, %v", status, answer)
		}
	}
	if n := len(c.Overrides()); n != 2 {
		t.Errorf("%d orders are in force", n)
	}
}
