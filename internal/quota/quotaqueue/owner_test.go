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
	q.Try(0, 1)
	if r, _ := q.Tick(0); !r.Safe || q.Limit() != five {
		t.Errorf("Safe is %v and the limit %v, want those of the open owner", r.Safe, q.Limit())
	}
	second.Close(0)
	first.SetLimit(0, ten)
	if q.Limit() != ten {
		t.Errorf("without an open owner, SetLimit leaves the limit at %v", q.Limit())
	}
}
