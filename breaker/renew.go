package breaker

import (
	"context"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// Renew reports whether a function that a Breaker has called with ctx should use a new connection.
// That is the case when recent attempts got no response, since the open connections may lead to a
// server that has been replaced. Programs that manage their own connections, such as those to a
// database, should then close them, as examples/databases does. Renew is true for at most one
// attempt per second.
//
// HTTP clients do not need Renew: package failoverhttp replaces their connections by itself.
func Renew(ctx context.Context) bool { return attempts.Of(ctx).Renew() }
