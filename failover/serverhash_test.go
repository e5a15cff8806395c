package failover

import "testing"

// TestServerHash checks that a server has the same hash however its URL is written, and that a
// proxy on this machine has none.
func TestServerHash(t *testing.T) {
	for _, same := range [][]string{
		{"http://payments.shop", "http://payments.shop:80/v1?x=y", "HTTP://Payments.Shop./", "http://u:p@payments.shop", "payments.shop:80", "dns:///payments.shop:80"},
		{"https://payments.shop", "payments.shop:443"},
		{"http://payments.staging"},
		{"http://[2001:db8::1]:8080", "[2001:db8::1]:8080"},
	} {
		want := Endpoint{URL: same[0]}.serverHash()
		for _, u := range same {
			if got := (Endpoint{URL: u}).serverHash(); got != want || got == 0 {
				t.Errorf("%s: %d, want %d as of %s", u, got, want, same[0])
			}
		}
	}
	for _, u := range []string{"", "a", "/path", "http://localhost:15001", "http://127.0.0.1", "[::1]:8080", "0.0.0.0:80", "unix:///run/x.sock"} {
		if got := (Endpoint{URL: u}).serverHash(); got != 0 {
			t.Errorf("%q has the number %d", u, got)
		}
	}
	if (Endpoint{URL: "http://payments.shop"}).serverHash() == (Endpoint{URL: "http://payments.staging"}).serverHash() {
		t.Error("production and staging are the same")
	}
}

// TestServerOfNamespace checks that in Kubernetes a short name means a different server in each
// namespace.
func TestServerOfNamespace(t *testing.T) {
	const conf = "nameserver 10.96.0.10\nsearch staging.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n"
	for text, want := range map[string]string{
		conf:                            "staging",
		"search example.com\n":          "",
		"search svc.example.com corp\n": "",
		"search\nnameserver 10.0.0.1":   "",
		"":                              "",
	} {
		if got := namespaceOf(text); got != want {
			t.Errorf("namespace %q, want %q, of\n%s", got, want, text)
		}
	}
	for _, x := range []struct {
		a, in, b, within string
		same             bool
	}{
		{"http://payments", "staging", "http://payments", "production", false},
		{"http://payments", "staging", "http://payments", "staging", true},
		{"http://payments", "staging", "http://payments.staging", "production", true},
		{"http://payments.example.com", "staging", "http://payments.example.com", "production", true},
		{"http://[2001:db8::1]", "staging", "http://[2001:db8::1]", "production", true},
	} {
		if got := serverOf(x.a, x.in) == serverOf(x.b, x.within); got != x.same {
			t.Errorf("%s in %s and %s in %s: the same is %v", x.a, x.in, x.b, x.within, got)
		}
	}
}

func TestChecksAreSharedOnlyForTheSameServer(t *testing.T) {
	for want, urls := range map[bool][]string{
		true: {
			"http://LocalHost.:9000/v1", "localhost", "localhost:9000/v1", "127.0.0.2:80", "[::1]:80", ":9000", "dns:///localhost", "dns:localhost:1",
			"unix:///run/x.sock", "unix-abstract:x", "/run/x.sock", "postgres://u:p@localhost/db", "http://app.localhost", "http://[fe80::1]",
		},
		false: {"", "payments", "https://pay.example/localhost", "dns://127.0.0.1/pay.example:443", "xds:///pay", "192.0.2.1:80"},
	} {
		for _, u := range urls {
			if got := (Endpoint{Name: "a", URL: u}).isLocal(); got != want {
				t.Errorf("%q is local: %v", u, got)
			}
		}
	}
	for u, want := range map[string]bool{"http://pay": false, "dns:///pay:443": false, "http://pay.shop": true, "[2001:db8::1]:80": true, "": true} {
		e := Endpoint{URL: u}
		if got := e.checkAddress("staging") == e.checkAddress("production"); got != want {
			t.Errorf("%q is shared between namespaces: %v", u, got)
		}
	}
}
