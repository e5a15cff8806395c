// Package model defines the domain types that the other packages share: a member's counters for an
// endpoint, the advice that results from the cluster's verdicts and operators' overrides, the
// evidence behind it, and the status that is shown to users.
//
// The package holds values and pure functions only, and depends on neither the request path nor the
// cluster. Package upstream connects those two.
package model
