package breaker

import (
	"context"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// Renew reports whether a function that is called through a Breaker had better use a new connection, given its context: none of the
// last attempts was answered, and the connections that are open may lead to a server that has been replaced. Programs that keep
// their own connections, as to a database, should close them then, as examples/databases does. That is true once a second at most.
//
// Connections over HTTP need none of this. Package failoverhttp renews them by itself.
func Renew(ctx context.Context) bool { return attempts.Of(ctx).Renew() }
