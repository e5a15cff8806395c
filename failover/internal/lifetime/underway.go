package lifetime

import "github.com/murmuration-go/murmuration/internal/upstream"

// Linger counts what an attempt has opened, such as a response body or a stream, as a call that is
// still under way at an endpoint of a *failover.Group. Call End of the result when it has ended.
// Package failover sets Linger, which is an adapter's only way to these counts.
var Linger func(group any, endpoint string) *upstream.Open
