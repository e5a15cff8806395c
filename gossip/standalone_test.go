package gossip

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// TestFirstBeginsStandalone checks that a member counts as a lone client only until it first meets
// another member, and not again when all its peers have gone.
func TestFirstBeginsStandalone(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, 2, 4)
		first := upstream.Resolve(f.members[0], "payments")
		if !first.ClusterSize().Standalone() {
			t.Error("the first is not alone")
		}
		f.until(t, "company", 3*time.Second, func() bool {
			f.eps[0].CountDemand(0)
			return !first.ClusterSize().Standalone()
		})
		if upstream.Resolve(f.members[1], "another").ClusterSize().Standalone() {
			t.Error("who has joined is alone")
		}
		if err := f.members[1].Close(); err != nil {
			t.Error(err)
		}
		f.members = f.members[:1]
		f.until(t, "a short list", time.Minute, func() bool { return f.members[0].Health().Members == 1 })
		if upstream.Resolve(f.members[0], "another").ClusterSize().Standalone() {
			t.Error("who was left counts as one who never had company")
		}
	})
}
