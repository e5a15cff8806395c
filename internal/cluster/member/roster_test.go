package member_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// TestRoster checks that order and duplicates do not matter, and that the caller's slice is not
// changed.
func TestRoster(t *testing.T) {
	given := []string{"d", "a", "c", "a", "b", "e", "d"}
	was := slices.Clone(given)
	r := member.NewRoster(given)
	if !slices.Equal(given, was) {
		t.Errorf("the names given are now %v", given)
	}
	clear(given)
	want := []string{"a", "b", "c", "d", "e"}
	if got := r.Names; !slices.Equal(got, want) || r.Len() != len(want) {
		t.Errorf("%d members: %v", r.Len(), got)
	}
	for name, has := range map[string]bool{"a": true, "e": true, "z": false, "": false} {
		if r.Has(name) != has {
			t.Errorf("has %q: %v", name, !has)
		}
	}
	if got, want := r.Top("svc"), quorum.Top(quorum.List(want), "svc"); !slices.Equal(got, want) {
		t.Errorf("stewards %v, want %v", got, want)
	}
	nobody := &member.Roster{}
	if nobody.Len() != 0 || nobody.Has("a") || len(nobody.Names) != 0 || len(nobody.Top("svc")) != 0 {
		t.Errorf("%+v", nobody)
	}
}

// TestSharedRoster checks that members which run at the same time can share a list, even members
// that are not on it. The race detector must find nothing.
func TestSharedRoster(t *testing.T) {
	var names []string
	for i := range 20 {
		names = append(names, fmt.Sprint("member-", i))
	}
	r := member.NewRoster(names)
	samples := []member.Samples{{Service: "svc", Endpoints: []model.Sample{{Endpoint: "e", AdmitRatio: model.AdmitAll, Totals: model.Totals{Demand: 1, OK: 1}}}}}
	var nodes sync.WaitGroup
	for _, name := range append(names, "stranger") {
		nodes.Go(func() {
			n := member.New(name, 1)
			n.SetMembers(r)
			out := n.Tick(time.Hour+aggregator.Tick, samples, 255)
			to := map[string]bool{}
			for _, s := range out.Sends {
				to[s.To] = true
			}
			for _, aggregatorName := range r.Top("svc") {
				if !to[aggregatorName] && aggregatorName != name {
					t.Errorf("%s does not report to %s", name, aggregatorName)
				}
			}
		})
	}
	nodes.Wait()
}
