// Package tiers tests three tiers of services that call each other through the HTTP transport and
// the server middleware, in virtual time.
package tiers
