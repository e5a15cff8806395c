package lastgood

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// BenchmarkFreshHit shows with -cpu how reads scale over cores.
func BenchmarkFreshHit(b *testing.B) {
	for _, keys := range []int{1, 1000, defaultMaxEntries} {
		b.Run(fmt.Sprint("keys=", keys), func(b *testing.B) {
			c, _ := New(echo, Config{FreshFor: time.Hour})
			ctx := context.Background()
			for key := range keys {
				c.Get(ctx, float64(key))
			}
			b.ReportAllocs()
			b.ResetTimer()
			b.RunParallel(func(pb *testing.PB) {
				for i := 0; pb.Next(); i++ {
					c.Get(ctx, float64(i%keys))
				}
			})
		})
	}
}
