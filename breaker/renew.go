package breaker

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// renewsEvery is how often an attempt is told to use a new connection.
const renewsEvery = time.Second

// Renew reports whether a function that is called through a Breaker had better use a new connection, given its context: none of the
// last attempts was answered, and the connections that are open may lead to a server that has been replaced. Programs that keep
// their own connections, as to a database, should close them then, as examples/databases does. That is true once a second at most.
//
// Connections over HTTP need none of this. Package failoverhttp renews them by itself.
func Renew(ctx context.Context) bool { return attempts.Of(ctx).Renew() }

// renews reports whether the attempt that begins now is to be told.
func (b *Breaker) renews(p *pass, now time.Duration) bool {
	if !p.isProbe() && (b.shared.Calm() || !b.shared.Window(now).Silent) {
		return false
	}
	last := b.renewedAt.Load()
	return (last == 0 || now-time.Duration(last) >= renewsEvery) && b.renewedAt.CompareAndSwap(last, int64(now))
}
