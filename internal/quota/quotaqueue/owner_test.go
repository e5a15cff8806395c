package quotaqueue_test

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/quota/quotaqueue"
)

func TestAClosedOwnerYieldsToOpenOnes(t *testing.T) {
	five, ten := limits.Limit{Count: 5}, limits.Limit{Count: 10}
	q := quotaqueue.New(0, "api", client.Config{Limit: five})
	first, second := q.AddOwner(0, five, false), q.AddOwner(0, five, true)
	first.Close(0)
	first.SetLimit(0, ten)
	q.Take(0, client.Request{Cost: 1})
	if r, _ := q.Tick(0); !r.Safe || q.Limit() != five {
		t.Errorf("Safe is %v and the limit %v, want those of the open owner", r.Safe, q.Limit())
	}
	second.Close(0)
	first.SetLimit(0, ten)
	if q.Limit() != ten {
		t.Errorf("without an open owner, SetLimit leaves the limit at %v", q.Limit())
	}
}

func TestOwnersWithEqualSettingsCloseSeparately(t *testing.T) {
	five, ten, one := limits.Limit{Count: 5}, limits.Limit{Count: 10}, limits.Limit{Count: 1}
	q := quotaqueue.New(0, "api", client.Config{Limit: five})
	first, twin := q.AddOwner(0, five, false), q.AddOwner(0, five, false)
	other := q.AddOwner(0, ten, false)
	q.AddOwner(0, five, false)
	for _, step := range []struct {
		name string
		do   func()
		want limits.Limit
	}{
		{"the first sets a limit", func() { first.SetLimit(0, one) }, one},
		{"it closes twice", func() { first.Close(0); first.Close(0) }, five},
		{"its twin closes", func() { twin.Close(0) }, ten},
		{"the next one closes", func() { other.Close(0) }, five},
	} {
		step.do()
		if q.Limit() != step.want {
			t.Errorf("after %s, the limit is %v, want %v", step.name, q.Limit(), step.want)
		}
	}
}

func TestOwnersThatStayOpenAddNoClaims(t *testing.T) {
	five := limits.Limit{Count: 5}
	q := quotaqueue.New(0, "api", client.Config{Limit: five})
	for i := range 1000 {
		q.AddOwner(0, five, i%2 == 0)
	}
	if n := q.Claims(); n > 64 {
		t.Errorf("1000 owners with two kinds of settings have %d claims", n)
	}
}
