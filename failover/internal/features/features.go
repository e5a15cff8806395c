// Package features tells the transports which optional features a *failover.Group uses, so that
// they can skip the work for the others. Package failover sets the variables.
package features

// Hedges reports whether the retry policy of the group has a Hedge.
var Hedges func(group any) bool

// HasQuotas reports whether the attempts of the group need any quotas.
var HasQuotas func(group any) bool
