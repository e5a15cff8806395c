// Package tiers tests chains of services that call each other through the transports and the server
// middleware, in virtual time.
package tiers
