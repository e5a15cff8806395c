package redact

import (
	"errors"
	"fmt"
	"net/url"
	"strings"
	"testing"
)

func TestSummaryOmitsWhatBelongsToOneCall(t *testing.T) {
	for text, want := range map[string]string{
		"dial tcp 10.0.0.1:443: connect: connection refused":  "dial tcp 10.0.0.1:443: connect: connection refused",
		`Get "https://ann:pw@api.test/hook/s3?token=s3": EOF`: "Get api.test EOF",
		"GET /orders?user=ann\nfailed":                        "GET /orders failed",
		"GET /orders?user=ann@s3.test failed":                 "GET ... failed",
		"open ann:s3@tcp(db:3306)/shop: EOF":                  "open tcp(db:3306)/shop: EOF",
		"EOF at host=db password='s3 s3'":                     "EOF at host=db ...",
		`500 for {"api_key": "s3"}`:                           "500 for ...",
		`500 for {"token_type":"a","access_token":"s3"}`:      "500 for ...",
		"EOF with password=p@s3":                              "EOF with ...",
		"EOF with password = s3":                              "EOF with password ...",
		"EOF at jdbc:sqlserver://db;password=p@s3":            "EOF at ...",
		"POST /v3/9aa3d95b3bc440fa88ea failed":                "POST /xxxxx failed",
		"invalid API key 9aa3d95b3bc440fa88ea.":               "invalid API key xxxxx",
		"dial tcp valkey:6379: connection refused":            "dial tcp valkey:6379: connection refused",
		"failed SASL auth: too many connections":              "failed SASL auth: too many connections",
		"open /run/secrets/token: no such file":               "open /run/secrets/token: no such file",
		"EOF for {User:app Password:4821}":                    "EOF for {User:app ...",
		"expired: eyJhbGciOiJIUzI1NiJ9.e30.s3":                "expired: xxxxx",
		"500 for Bearer s3":                                   "500 for ...",
		"duplicate key value":                                 "duplicate key value",
		"500 " + strings.Repeat("x", 1<<20):                   "500 ...",
	} {
		if got := Error(errors.New(text)); got != want {
			t.Errorf("%.60q became %.60q, want %q", text, got, want)
		}
	}
	if got := Error(fmt.Errorf("get token: s3: %w", errors.New("EOF"))); got != "get ... EOF" {
		t.Errorf("a wrapped error became %q", got)
	}
	if got := Error(&url.Error{Op: "Get", URL: "/a b?c d", Err: errors.New("EOF")}); got != "EOF" {
		t.Errorf("a *url.Error became %q", got)
	}
}
