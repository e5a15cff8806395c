package scope

import (
	"fmt"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

func TestResolve(t *testing.T) {
	const withSecret = "https://app:hunter2@vault.example/v1"
	known := []Endpoint{
		{Service: "payments", Name: "eu"},
		{Service: "payments", Name: "http://10.0.0.1:8080"},
		{Service: "payments", Name: "https://pay.example/v1"},
		{Service: "payments", Name: "https://pay.example/v2"},
		{Service: "payments", Name: "dns:///grpc.example:443"},
		{Service: "search", Name: "10.1.0.1:80", Entry: "http://search.svc:80", Pod: "search-0"},
		{Service: "search", Name: "10.1.0.2:80", Entry: "http://search.svc:80", Pod: "search-1"},
		{Service: "stock", Name: "10.2.0.1:80", Entry: "near"},
		{Service: "stock", Name: "10.2.0.2:80", Entry: "near"},
		{Service: "stock", Name: "10.3.0.1:80", Entry: "far"},
		{Service: "mail", Name: "10.4.0.1:25", Entry: "relay"},
		{Service: "both", Name: "a:80"},
		{Service: "both", Name: "http://a:80"},
		{Service: "both/ways", Name: "b"},
		{Service: "vault", Name: publicname.Of("vault", withSecret)},
	}
	for _, tt := range []struct {
		service, endpoint string
		want              string // the scopes, or "unknown: " and a part of the error
	}{
		{"payments", "", "[payments]"},
		{"*", "", "[all services]"},
		{"payments", "eu", "[payments/eu]"},
		{" payments", `"eu",`, "[payments/eu]"},
		{"payments", "payments/eu", "[payments/eu]"},
		{"payments / eu", "", "[payments/eu]"},
		{"payments/http://10.0.0.1:8080", "", "[payments/http://10.0.0.1:8080]"},
		{"payments", "10.0.0.1:8080", "[payments/http://10.0.0.1:8080]"},
		{"payments", "http://10.0.0.1:8080/", "[payments/http://10.0.0.1:8080]"},
		{"payments", "grpc.example:443", "[payments/dns:///grpc.example:443]"},
		{"payments", "pay.example", "[payments/https://pay.example/v1 payments/https://pay.example/v2]"},
		{"search", "search-1 (10.1.0.2:80)", "[search/10.1.0.2:80]"},
		{"search", "search-1", "[search/10.1.0.2:80]"},
		{"search", "http://10.1.0.2:80/find?q=1", "[search/10.1.0.2:80]"},
		{"search", "http://search.svc:80", "[search]"},
		{"search", "search.svc:80", "[search]"},
		{"stock", "near", "[stock/10.2.0.1:80 stock/10.2.0.2:80]"},
		{"stock", "far", "[stock/10.3.0.1:80]"},
		{"mail", "relay", "[mail]"},
		{"mail", "http://10.4.0.1:25", "[mail/10.4.0.1:25]"},
		{"both", "a:80", "[both/a:80]"},
		{"both", "http://a:80", "[both/http://a:80]"},
		{"both/ways", "", "[both/ways]"},
		{"both/ways/b", "", "[both/ways/b]"},

		{"paymnets", "eu", `unknown: no service "paymnets"; it calls both, both/ways, mail, payments`},
		{"payments/", "", `unknown: no service "payments/"`},
		{"payments", "us", `unknown: no endpoint "us" of payments; it knows dns:///grpc.example:443, eu`},
		{"payments/us", "", `unknown: no endpoint "us" of payments`},
		{"payments", "https://pay.example/v3", "unknown: no endpoint"},
		{"payments", " ", "unknown: no endpoint"},
		{"payments", `""`, "unknown: no endpoint"},
		{"stock", "10.2.0.1", "unknown: no endpoint"},
	} {
		typed := Scope{tt.service, tt.endpoint}
		r := Resolve(inspect.ForceOpen, typed, known)
		asTyped := len(r.Scopes) == 1 && r.Scopes[0] == typed
		if part, unknown := strings.CutPrefix(tt.want, "unknown: "); unknown {
			if !strings.Contains(r.Unknown, part) || !asTyped {
				t.Errorf("%q: %+v, want %s", typed, r, tt.want)
			}
		} else if fmt.Sprint(r.Scopes) != tt.want || r.Unknown != "" || asTyped != (r.Note == "") {
			t.Errorf("%q: %+v, want %s", typed, r, tt.want)
		}
	}
	if r := Resolve(inspect.ForceOpen, Scope{"vault", withSecret}, known); r.Scopes[0].Endpoint != publicname.Of("vault", withSecret) || r.Note != "" {
		t.Errorf("got %q with the note %q, want the public name without a note", r.Scopes[0].Endpoint, r.Note)
	}
	if r := Resolve(inspect.Drain, Scope{"search", "search.svc:80"}, known); len(r.Scopes) != 2 {
		t.Errorf("a drain needs endpoints, but applies to %v", r.Scopes)
	}
}
