// Package features tells the transports which optional features a *failover.Group uses, so that
// they can skip the work for the others. Package failover sets the variables.
package features

import "github.com/murmuration-go/murmuration/internal/quota/limits"

// Hedges reports whether the retry policy of the group has a Hedge.
var Hedges func(group any) bool

// HasQuotas reports whether the attempts of the group need any quotas.
var HasQuotas func(group any) bool

// QuotasAt returns the quotas of an attempt at the first endpoint for which match is true. If there
// is none, it returns those that all endpoints share. The caller must not change the result.
var QuotasAt func(group any, match func(name, url string) bool) []*limits.Limiter
