package failover_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const oldPod, newPod = "127.0.0.1:80", "127.0.0.2:80"

// podSource finds one pod at a time. list replaces that pod, and an empty name removes it.
type podSource struct {
	config failover.Config
	list   func(pod string)
}

// inDNS returns a source that finds its pod through the address of pod.test.
func inDNS(url string, remove func(*dnstest.Zone)) podSource {
	dns := dnstest.Piped()
	return podSource{failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: url}}}, func(pod string) {
		if pod == "" {
			remove(dns)
			return
		}
		dns.Set("pod.test.", strings.TrimSuffix(pod, ":80"))
		dns.Set("_http._tcp.svc.test.", &net.SRV{Target: "pod.test.", Port: 80})
	}}
}

// inRegistry returns a source whose resolver has the given result while there is no pod.
func inRegistry(none []failover.Endpoint, err error) podSource {
	r := new(registry)
	return podSource{failover.Config{Discover: r, Endpoints: grouptest.Named("itself")}, func(pod string) {
		if pod == "" {
			r.answer(err, none)
			return
		}
		r.set(nil, pod)
	}}
}

var errNoSuchName = &net.DNSError{Err: "no such host", Name: "pod.test.", IsNotFound: true}

// forEachSource runs a test for each way in which a source can say that it has no pods. The group
// has called oldPod when the test begins.
func forEachSource(t *testing.T, queue failover.QueueConfig, test func(t *testing.T, g *failover.Group, list func(pod string))) {
	const byAddress, bySRV = "dns+http://pod.test.", "dnssrv+http://_http._tcp.svc.test."
	for name, newSource := range map[string]func() podSource{
		"no such name":     func() podSource { return inDNS(byAddress, func(z *dnstest.Zone) { z.Remove("pod.test.") }) },
		"no addresses":     func() podSource { return inDNS(byAddress, func(z *dnstest.Zone) { z.Set("pod.test.") }) },
		"no such SRV name": func() podSource { return inDNS(bySRV, func(z *dnstest.Zone) { z.Remove("_http._tcp.svc.test.") }) },
		"no such target":   func() podSource { return inDNS(bySRV, func(z *dnstest.Zone) { z.Remove("pod.test.") }) },
		"an empty list":    func() podSource { return inRegistry(nil, nil) },
		"an invalid entry": func() podSource { return inRegistry([]failover.Endpoint{{URL: "http://"}}, nil) },
		"a resolver's DNS": func() podSource { return inRegistry(nil, fmt.Errorf("finding the pods: %w", errNoSuchName)) },
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				s := newSource()
				s.list(oldPod)
				s.config.Queue = queue
				g := grouptest.New(t, s.config)
				defer g.Close()
				in(t, g, time.Second, oldPod)
				if err := callOnly(t, g, oldPod); err != nil {
					t.Fatal(err)
				}
				test(t, g, s.list)
			})
		})
	}
}

// callOnly makes a call that can reach no other endpoint than pod.
func callOnly(t *testing.T, g *failover.Group, pod string) error {
	return g.Do(t.Context(), func(_ context.Context, e failover.Endpoint) error {
		if e.Name != pod {
			return errUnreached
		}
		return nil
	})
}

// Another service may get the address of a pod that has gone while the client was idle.
func TestIdleClientDropsItsLastPod(t *testing.T) {
	forEachSource(t, failover.QueueConfig{}, func(t *testing.T, g *failover.Group, list func(string)) {
		list("")
		synctest.Sleep(70 * time.Second) // The address of an SRV target is cached for 30 s.
		err := callOnly(t, g, oldPod)
		if e, ok := errors.AsType[*failover.LookupError](err); !ok || e.Found != 0 {
			t.Errorf("got %v, want an error which says that lookups find no endpoints", err)
		}
		list(newPod)
		synctest.Sleep(6 * time.Second)
		if err := callOnly(t, g, newPod); err != nil {
			t.Errorf("after the name has returned: %v", err)
		}
	})
}

func TestWorkingPodOutlastsABriefEmptyResult(t *testing.T) {
	forEachSource(t, failover.QueueConfig{}, func(t *testing.T, g *failover.Group, list func(string)) {
		list("")
		in(t, g, 20*time.Second, oldPod)
		list(oldPod)
		in(t, g, time.Minute, oldPod)
	})
}

// A call that waits for the last pod goes to its successor, and never to the next owner of its address.
func TestWaitingCallFollowsTheName(t *testing.T) {
	forEachSource(t, failover.QueueConfig{MaxWait: time.Hour}, func(t *testing.T, g *failover.Group, list func(string)) {
		var reused atomic.Bool
		list("")
		time.AfterFunc(10*time.Second, func() { reused.Store(true) })
		time.AfterFunc(20*time.Second, func() { list(newPod) })
		went, err := failover.Value(t.Context(), g, func(_ context.Context, e failover.Endpoint) (string, error) {
			if e.Name == newPod || e.Name == oldPod && reused.Load() {
				return e.Name, nil
			}
			return "", errUnreached
		})
		if went != newPod {
			t.Errorf("the call went to %q: %v", went, err)
		}
	})
}

func TestRejectionBlamesDNSForMissingSRVRecords(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := inDNS("dnssrv+http://_http._tcp.svc.test.", func(z *dnstest.Zone) { z.Remove("_http._tcp.svc.test.") })
		s.list(oldPod)
		g := grouptest.New(t, s.config)
		defer g.Close()
		in(t, g, time.Second, oldPod)
		s.list("")
		for range 100 {
			err := callOnly(t, g, newPod)
			if rejection, ok := err.(*breaker.OpenError); ok {
				if !strings.Contains(rejection.Error(), "DNS lookup failed") {
					t.Errorf("the rejection does not name the cause: %v", rejection)
				}
				return
			}
		}
		t.Error("no call was rejected")
	})
}

func TestRetryAvoidsAPodThatWasDroppedDuringItsDelay(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := inRegistry(nil, nil)
		s.list(oldPod)
		s.config.Retry = retry.Policy{MaxAttempts: 2, MinDelay: time.Minute, MaxDelay: time.Minute}
		g := grouptest.New(t, s.config)
		defer g.Close()
		in(t, g, time.Second, oldPod)
		s.list(newPod)
		went, _ := call(t, g, oldPod)
		if !slices.Equal(went, []string{oldPod, newPod}) {
			t.Errorf("the call went to %q", went)
		}
	})
}

func TestMissingPodIsDroppedWhileALookupHangs(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		results := make(chan []failover.Endpoint, 2)
		results <- grouptest.Named(oldPod)
		results <- nil
		g := grouptest.New(t, failover.Config{Endpoints: grouptest.Named("itself"), Discover: failover.ResolverFunc(func(context.Context) ([]failover.Endpoint, error) {
			return <-results, nil
		})})
		defer close(results)
		defer g.Close()
		in(t, g, 10*time.Second, oldPod)
		if l := g.Explain().Lookups[0]; l.Missing != 1 || !strings.Contains(l.String(), "the 1 found before are dropped within 30 s") {
			t.Errorf("%d are missing: %v", l.Missing, l)
		}
		in(t, g, 27*time.Second, "itself")
	})
}

func TestUnknownNameOfARegistryIsAFailedLookup(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := inRegistry(nil, &net.OpError{Op: "dial", Err: errNoSuchName})
		s.list(oldPod)
		g := grouptest.New(t, s.config)
		defer g.Close()
		in(t, g, time.Second, oldPod)
		s.list("")
		in(t, g, 5*time.Minute, oldPod)
	})
}

// The address of a pod that has gone may belong to another service, or drop packets.
func TestScaleDownCountsAtOnce(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		dns := dnstest.Piped()
		dns.Set("pod.test.", "127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4")
		g := grouptest.New(t, failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: "dns+http://pod.test."}}})
		defer g.Close()
		in(t, g, time.Second, "127.0.0.1:80 127.0.0.2:80 127.0.0.3:80 127.0.0.4:80")
		dns.Set("pod.test.", "127.0.0.1")
		in(t, g, 6*time.Second, "127.0.0.1:80")
	})
}
