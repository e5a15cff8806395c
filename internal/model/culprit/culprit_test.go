package culprit

import (
	"reflect"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
)

func says(chain string, n uint64) inspect.Blame {
	return inspect.Blame{Services: strings.Fields(chain), Responses: n}
}

func pod(name string, state State, responses ...inspect.Blame) Endpoint {
	e := Endpoint{Name: name, State: state, Responses: responses}
	for _, b := range responses {
		e.Named = append(e.Named, b.Services...)
	}
	return e
}

func announcing(chain string, e Endpoint) Endpoint {
	e.Announced = strings.Fields(chain)
	return e
}

func spare(e Endpoint) Endpoint       { e.Spare = true; return e }
func cutOff(e Endpoint) Endpoint      { e.OwnPath = true; return e }
func failsForAll(e Endpoint) Endpoint { e.OthersFail = true; return e }

func behind(chain string) inspect.Culprit {
	return inspect.Culprit{Kind: inspect.CulpritDependency, Chain: strings.Fields(chain)}
}

func endpoint(name string) inspect.Culprit {
	return inspect.Culprit{Kind: inspect.CulpritEndpoint, Endpoint: name}
}

var (
	itself     = inspect.Culprit{Kind: inspect.CulpritService}
	ownPath    = inspect.Culprit{Kind: inspect.CulpritNetworkPath}
	flood      = inspect.Culprit{Kind: inspect.CulpritFlood}
	unnamed    = inspect.Culprit{Kind: inspect.CulpritDependency}
	errorsOnly = model.FailedAttempts{Other: 10}
	timeouts   = model.FailedAttempts{TimedOut: 10}
	excused    = model.FailedAttempts{Other: 10, Downstream: 10}
	noneFailed = model.FailedAttempts{}
)

func seen(failed model.FailedAttempts, endpoints ...Endpoint) Evidence {
	return Evidence{Service: "orders", Failed: failed, Endpoints: endpoints}
}

func after(previous inspect.Culprit, v Evidence) Evidence {
	v.Previous = previous
	return v
}

func inSpike(serves bool, v Evidence) Evidence {
	v.Spike = true
	v.Serves = serves
	return v
}

func TestFind(t *testing.T) {
	faulty := func(responses ...inspect.Blame) Endpoint { return pod("a", Faulty, responses...) }
	for _, tc := range []struct {
		name     string
		evidence Evidence
		want     inspect.Culprit
	}{
		{"attempts fail", seen(errorsOnly, faulty()), itself},
		{"it throttles", seen(model.FailedAttempts{Throttled: 10}, pod("a", Affected)), itself},
		{"calls have had no time", seen(noneFailed, pod("a", Working)), inspect.Culprit{}},

		{"responses name a dependency", seen(excused, faulty(says("stock db", 10))), behind("stock db")},
		{"a single response is too few", seen(timeouts, faulty(says("stock", 1))), itself},
		{"most responses admit the fault", seen(errorsOnly, faulty(says("stock", 4), says("", 6))), itself},
		{"a few old responses do not explain refused connections", seen(model.FailedAttempts{Other: 100}, faulty(says("stock", 3))), itself},
		{"but they explain timeouts", seen(model.FailedAttempts{TimedOut: 100}, faulty(says("stock", 3))), behind("stock")},
		{"a short chain supports a longer one", seen(excused, faulty(says("stock", 8), says("stock db", 2))), behind("stock db")},
		{"not a rare one", seen(excused, faulty(says("stock", 50), says("stock db", 1))), behind("stock")},
		{"chains to one service add up", seen(excused, faulty(says("stock db", 4), says("tax db", 3), says("mail", 5))), behind("stock db")},
		{"a chain that returns names no dependency", seen(errorsOnly, faulty(says("stock orders", 10))), itself},
		{"responses blame a dependency without its name", seen(excused, faulty()), unnamed},

		{"its pods announce a dependency", seen(timeouts, announcing("db", faulty())), behind("db")},
		{"that does not explain errors", seen(errorsOnly, announcing("db", faulty())), itself},
		{"nor responses that admit the fault", seen(timeouts, announcing("db", faulty(says("", 5)))), itself},
		{"nor the timeouts of most other pods", seen(timeouts, announcing("db", faulty()), pod("b", Faulty), pod("c", Faulty)), itself},
		{"an open breaker keeps the dependency", after(behind("db"), seen(noneFailed, faulty())), behind("db")},
		{"so does a stray timeout", after(behind("db"), seen(model.FailedAttempts{TimedOut: 1}, faulty())), behind("db")},
		{"and a single response that blames it", after(behind("db"), seen(model.FailedAttempts{Other: 1, Downstream: 1}, faulty(says("db", 1)))), behind("db")},
		{"new errors do not", after(behind("db"), seen(errorsOnly, faulty())), itself},

		{"one pod fails", seen(errorsOnly, faulty(), pod("b", Working)), endpoint("a")},
		{"its sibling has had no attempt", seen(errorsOnly, faulty(), pod("b", Unknown)), itself},
		{"its sibling fails less", seen(errorsOnly, faulty(), pod("b", Affected), pod("c", Working)), itself},
		{"only one pod names a dependency", seen(excused, faulty(says("db", 10)), pod("b", Reliable)), endpoint("a")},
		{"its sibling has had few attempts", seen(excused, faulty(says("db", 10)), pod("b", Working)), behind("db")},
		{"unless the pod is known to be bad", after(endpoint("a"), seen(excused, faulty(says("db", 10)), pod("b", Working))), endpoint("a")},
		{"its sibling has named one too", seen(excused, faulty(says("db", 10)), pod("b", Reliable, says("db", 1))), behind("db")},
		{"or one on the way to it", seen(excused, faulty(says("stock db", 10)), pod("b", Reliable, says("stock", 1))), behind("stock db")},
		{"its sibling has named another one", seen(excused, faulty(says("db", 10)), pod("b", Reliable, says("mail", 1))), endpoint("a")},
		{"it may be waiting for the same one", seen(timeouts, faulty(), pod("b", Reliable, says("db", 2))), behind("db")},
		{"its probe fails after an outage", after(behind("db"), seen(model.FailedAttempts{TimedOut: 1}, faulty(), pod("b", Reliable))), endpoint("a")},
		{"it has had no probe since", after(behind("db"), seen(noneFailed, faulty(), pod("b", Reliable))), behind("db")},
		{"a standby has its own dependencies", seen(excused, faulty(says("db", 10)), spare(pod("b", Reliable))), behind("db")},
		{"the primary fails by itself", seen(errorsOnly, faulty(), spare(pod("b", Working))), endpoint("a")},

		{"other members reach it", seen(timeouts, cutOff(pod("a", Unknown)), pod("b", Faulty)), ownPath},
		{"only a few of its pods", seen(timeouts, cutOff(faulty()), pod("b", Faulty), pod("c", Faulty)), itself},
		{"the next verdict is still to come", after(ownPath, seen(timeouts, faulty())), ownPath},
		{"the others now fail too", after(ownPath, seen(timeouts, failsForAll(faulty()))), itself},

		{"a spike", inSpike(true, seen(timeouts, faulty())), flood},
		{"also if it harms a dependency", inSpike(true, seen(excused, faulty(says("db", 10)))), flood},
		{"a spike in an outage", inSpike(false, seen(timeouts, faulty())), itself},
		{"a spike that has led to one", after(flood, inSpike(false, seen(timeouts, faulty()))), flood},
	} {
		if got := Find(&tc.evidence); !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

func TestAdmitsFault(t *testing.T) {
	for _, tc := range []struct {
		own, named uint64
		want       bool
	}{{5, 0, true}, {4, 0, false}, {10, 20, true}, {10, 21, false}} {
		if got := AdmitsFault([]inspect.Blame{says("", tc.own), says("db", tc.named)}); got != tc.want {
			t.Errorf("%d responses admit it and %d name a dependency: got %v", tc.own, tc.named, got)
		}
	}
}
