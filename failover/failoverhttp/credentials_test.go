package failoverhttp_test

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

var credentialHeaders = []string{
	"Authorization", "Cookie", "X-Api-Key", "Api-Key", "X-Goog-Api-Key", "x-auth-token", "Ocp-Apim-Subscription-Key",
	"X-Auth", "X-Token", "X-Vault-Token", "X-Postmark-Server-Token", "X-Functions-Key", "AccessKey",
}

func requestWithCredentials(t *testing.T, host string) *http.Request {
	req := request(t, http.MethodGet, "https://"+host+"/models?access_token=secret&page_token=2", "")
	for _, name := range credentialHeaders {
		req.Header[name] = []string{"secret"}
	}
	req.Header.Set("Idempotency-Key", "order-1")
	return req
}

func TestCredentialsStayInTheirDomain(t *testing.T) {
	for _, c := range []struct {
		named, primary, standby string
		shared                  bool
	}{
		{"api.one.example", "api.one.example", "llm.other.example", false},
		{"API.one.com.", "api.one.com", "api.other.com", false},
		{"one.co.uk", "one.co.uk:8443", "other.co.uk", false},
		{"one.herokuapp.com", "one.herokuapp.com", "other.herokuapp.com", false},
		{"s3.amazonaws.com", "s3.amazonaws.com", "api.other.com", false},
		{"api.one.com", "api.one.com", "s3.amazonaws.com", false},
		{"api.one.com", "api.one.com", "search", true},
		{"eu.one.co.uk", "eu.one.co.uk", "us.one.co.uk", true},
		{"svc", "api.one.com", "api.other.com", true},
		{"placeholder.example", "api.one.com", "api.other.com", true},
		{"api.one.com", "api.one.com", "192.0.2.1", true},
		{"api.one.com", "api.one.com", "[2001:db8::1]", true},
		{"api.one.com", "api.one.com", "gateway.internal", true},
		{"payments.east", "payments.east", "payments.west", true},
		{"payments.shop.svc.cluster.local", "payments.shop.svc.cluster.local", "api.other.com", true},
	} {
		t.Run(c.named+" "+c.standby, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var got *http.Request
				base := stub(func(r *http.Request) (*http.Response, error) {
					if r.URL.Host != c.standby {
						return nil, grouptest.ErrClosedPort
					}
					got = r
					return respond(200, "Set-Cookie", "session=standby"), nil
				})
				rt := transportTo(t, base, failover.Config{Logger: slog.New(slog.DiscardHandler)},
					failover.Endpoint{URL: "https://" + c.primary}, failover.Endpoint{URL: "https://" + c.standby + "?api_key=own", Priority: 1}).AllHosts()
				req := requestWithCredentials(t, c.named)
				resp, err := rt.RoundTrip(req)
				read(t, resp, err)
				for _, name := range credentialHeaders {
					if sent := got.Header[name] != nil; sent != c.shared {
						t.Errorf("%s was sent: %v, want %v", name, sent, c.shared)
					}
					if req.Header[name] == nil {
						t.Errorf("the caller's request has lost %s", name)
					}
				}
				query := got.URL.Query()
				if query.Has("access_token") != c.shared || query.Get("page_token") != "2" || query.Get("api_key") != "own" {
					t.Errorf("the standby has got the query %q", got.URL.RawQuery)
				}
				if got.Header.Get("Idempotency-Key") == "" {
					t.Error("the standby has not got the idempotency key")
				}
				if stored := len(resp.Cookies()) > 0; stored != c.shared {
					t.Errorf("the caller has got the standby's cookie: %v, want %v", stored, c.shared)
				}
			})
		})
	}
}

func TestOtherDomainGetsWhatTheRequestNeeds(t *testing.T) {
	const needed = "key=color&page_token=2&from_token=eur&sort_key=name"
	neededHeaders := []string{"Idempotency-Key", "X-Page-Token", "X-Amzn-Client-Token", "X-Partition-Key", "Lock-Token", "Proxy-Authorization"}
	virtualtime.Test(t, func(t *testing.T) {
		var got *http.Request
		rt := transportTo(t, stub(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "one.example" {
				return nil, grouptest.ErrClosedPort
			}
			got = r
			return respond(200), nil
		}), failover.Config{Logger: slog.New(slog.DiscardHandler)}, providerOne, providerOther)
		req := request(t, http.MethodGet, "http://one.example/?key=AIzaSecret&token=secret&sig=secret&accessToken=secret&"+needed, "")
		for _, name := range neededHeaders {
			req.Header.Set(name, "1")
		}
		read2(rt.RoundTrip(req))(t)
		if got.URL.RawQuery != needed {
			t.Errorf("the standby has got the query %q, want %q", got.URL.RawQuery, needed)
		}
		for _, name := range neededHeaders {
			if got.Header.Get(name) == "" {
				t.Errorf("the standby has not got %s", name)
			}
		}
	})
}

func TestWithheldLoginIsReported(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var logged strings.Builder
		healthy := stub(func(*http.Request) (*http.Response, error) { return respond(200), nil })
		rt := transportTo(t, healthy, failover.Config{Logger: slog.New(slog.NewTextHandler(&logged, nil))}, providerOne, providerOther)
		read2(rt.RoundTrip(request(t, http.MethodGet, "http://user:secret@one.example/", "")))(t)
		if !strings.Contains(logged.String(), "use the name of the service") {
			t.Errorf("want a warning with the remedy, got %s", &logged)
		}
	})
}

func TestCredentialsOfAFormerEndpointStayInItsDomain(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		g := closedAtEnd(t, failover.Config{Endpoints: []failover.Endpoint{providerOne}, Logger: slog.New(slog.DiscardHandler)})
		sent := map[string]string{}
		rt := failoverhttp.NewTransport(g, stub(func(r *http.Request) (*http.Response, error) {
			sent[r.Host] = r.Header.Get("Authorization")
			return respond(200), nil
		}))
		read2(rt.RoundTrip(requestWithCredentials(t, "one.example")))(t)
		if err := g.Update([]failover.Endpoint{providerOther}); err != nil {
			t.Fatal(err)
		}
		read2(rt.RoundTrip(requestWithCredentials(t, "one.example")))(t)
		if len(sent) != 2 || sent["one.example"] != "secret" || sent["other.example"] != "" {
			t.Errorf("the hosts have got the tokens %q", sent)
		}
	})
}

func TestWithheldCredentialsAreReportedBeforeAnyFailover(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var logged strings.Builder
		healthy := stub(func(*http.Request) (*http.Response, error) { return respond(200), nil })
		rt := transportTo(t, healthy, failover.Config{Logger: slog.New(slog.NewTextHandler(&logged, nil))}, providerOne, providerOther)
		read2(rt.RoundTrip(request(t, http.MethodGet, "http://one.example/", "")))(t)
		read2(rt.RoundTrip(requestWithCredentials(t, "svc")))(t)
		if logged.Len() > 0 {
			t.Fatalf("no credentials would be withheld, but the log has %s", &logged)
		}
		for range 2 {
			read2(rt.RoundTrip(requestWithCredentials(t, "one.example")))(t)
			if got := logged.String(); strings.Count(got, "use the name of the service") != 1 || strings.Contains(got, "secret") {
				t.Errorf("want one warning with the remedy and without the key, got %s", got)
			}
		}
	})
}
