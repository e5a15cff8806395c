package labels_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/monitor/labels"
)

// TestEntry checks that an endpoint's entry is known while the endpoint is being registered, and
// for some time afterwards.
func TestEntry(t *testing.T) {
	wants := func(now time.Duration, endpoint, want string) {
		t.Helper()
		if got := labels.Entry("payments", endpoint); got != want {
			t.Errorf("after %v %s comes from %s, want %s", now, endpoint, got, want)
		}
	}
	wants(0, "10.0.0.1:80", "10.0.0.1:80")
	both := map[string]string{"10.0.0.1:80": "eu", "10.0.0.2:80": "us"}
	labels.Register(0, "payments", both)
	wants(0, "10.0.0.1:80", "eu")
	wants(0, "10.0.0.2:80", "us")
	wants(0, "10.0.0.3:80", "10.0.0.3:80")
	if got := labels.Entry("search", "10.0.0.1:80"); got != "10.0.0.1:80" {
		t.Errorf("the endpoint of another service comes from %s", got)
	}

	delete(both, "10.0.0.2:80") // it has gone
	for now := time.Duration(0); now < time.Hour; now += time.Minute {
		labels.Register(now, "payments", both)
		labels.Register(now, "payments", map[string]string{fmt.Sprint(now): "eu"}) // pods come and go
		wants(now, "10.0.0.1:80", "eu")
		if now < 9*time.Minute {
			wants(now, "10.0.0.2:80", "us")
		}
	}
	wants(time.Hour, "10.0.0.2:80", "10.0.0.2:80")

	labels.Register(time.Hour, "payments", map[string]string{"10.0.0.1:80": "10.0.0.1:80"}) // the configuration names it now
	wants(time.Hour, "10.0.0.1:80", "10.0.0.1:80")
}

// TestHostName checks that an endpoint gets the name of its host, unless that name is generated.
func TestHostName(t *testing.T) {
	for host, want := range map[string]string{
		"payments-0.payments.shop.svc.cluster.local.": "payments-0", "db1.example.com.": "db1", "db": "db",
		"10-244-1-5.payments.shop.svc.cluster.local.": "", "2001-db8--1.payments.shop.svc.": "", "3437623830356435.payments.": "",
	} {
		at := "10.0.0.1:80 " + host
		if labels.SetHostName(at, host); labels.HostName(at) != want {
			t.Errorf("%s is called %q, want %q", host, labels.HostName(at), want)
		}
	}
}
