package discovery

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
)

// TestResolvers runs the resolvers against fakes of the real servers.
func TestResolvers(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.String() {
		case "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3Dpayments&resourceVersion=0":
			fmt.Fprint(w, `{"kind": "EndpointSliceList", "items": [
				{"addressType": "IPv4", "ports": [{"name": "http", "port": 8080, "protocol": "TCP"}, {"name": "metrics", "port": 9090}], "endpoints": [
					{"addresses": ["10.1.0.1"], "conditions": {"ready": true, "serving": true}, "zone": "eu-1"},
					{"addresses": ["10.1.0.2"], "conditions": {"ready": false, "serving": true, "terminating": true}},
					{"addresses": ["10.1.0.3"], "conditions": {}}]},
				{"addressType": "IPv6", "ports": [{"name": "http", "port": 8080}], "endpoints": [{"addresses": ["2001:db8::1"]}]}]}`)
		case "/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices?labelSelector=kubernetes.io%2Fservice-name%3Dorders&resourceVersion=0":
			fmt.Fprint(w, `{"items": [{"addressType": "IPv4", "ports": [{"name": "http", "port": 8080}], "endpoints": []},
				{"addressType": "IPv6", "ports": [{"name": "http", "port": 8080}], "endpoints": [{"addresses": ["2001:db8::1"]}]}]}`)
		case "/v1/health/service/payments?passing=true":
			fmt.Fprint(w, `[{"Node": {"Node": "a", "Address": "10.2.0.1", "Datacenter": "eu"}, "Service": {"ID": "p1", "Address": "", "Port": 80}},
				{"Node": {"Address": "10.2.0.1"}, "Service": {"Address": "10.2.0.2", "Port": 81}}]`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer srv.Close()
	path := filepath.Join(t.TempDir(), "payments")
	if err := os.WriteFile(path, []byte("\ufeff# primary\nhttp://10.3.0.1\r\n\n  http://10.3.0.2:81"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, r := range map[string]failover.Resolver{
		"http://10.3.0.1   http://10.3.0.2:81  ":                                      fromFile(path),
		"http://10.1.0.1:8080 payments.shop eu-1 http://10.1.0.3:8080 payments.shop ": fromKubernetes(srv.Client(), srv.URL, "shop", "payments", "http"),
		"http://[2001:db8::1]:8080 orders.shop ":                                      fromKubernetes(srv.Client(), srv.URL, "shop", "orders", "http"),
		"http://10.2.0.1:80 payments eu http://10.2.0.2:81 payments ":                 fromConsul(srv.Client(), srv.URL, "payments"),
		`service shop/payments has no port named "web"`:                               fromKubernetes(srv.Client(), srv.URL, "shop", "payments", "web"),
		"404 Not Found from " + srv.URL + "/v1/health/service/other?passing=true":     fromConsul(srv.Client(), srv.URL, "other"),
	} {
		if reflect.TypeOf(r) != reflect.TypeOf(failover.Authoritative(r)) {
			t.Errorf("the resolver that finds %s is not authoritative", want)
		}
		list, err := r.Resolve(t.Context())
		var all []string
		for _, e := range list {
			all = append(all, e.URL+" "+e.Host+" "+e.Zone)
		}
		if err != nil {
			all = append(all, err.Error())
		}
		if got := strings.Join(all, " "); got != want {
			t.Errorf("found %s, want %s", got, want)
		}
	}
	if list, err := fromFile(path + ".missing").Resolve(t.Context()); err == nil {
		t.Errorf("a file that is not there has %v", list)
	}
}
