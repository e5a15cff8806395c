package lifetime

import "github.com/murmuration-go/murmuration/internal/upstream"

// TrackInFlight keeps a request counted as in flight at an endpoint of a *failover.Group while its
// response body or stream is open. Call End on the result when that ends. Package failover sets
// this variable, which is the transports' only access to these counts.
var TrackInFlight func(group any, endpoint string) *upstream.Open
