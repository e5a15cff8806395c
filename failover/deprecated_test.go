package failover_test

import (
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func TestDeprecatedQuotaMethods(t *testing.T) {
	limiter, err := quota.New("provider", quota.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer limiter.Close()
	for _, quotas := range [][]*quota.Limiter{nil, {limiter}} {
		g := grouptest.New(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Quotas: quotas})
		if g.HasQuotas() != (quotas != nil) || !slices.Equal(g.Quotas(), quotas) {
			t.Errorf("with %d quotas, HasQuotas is %v and Quotas has %d", len(quotas), g.HasQuotas(), len(g.Quotas()))
		}
	}
}
