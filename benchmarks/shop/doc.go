// Package shop simulates three tiers of services that call each other through the real HTTP clients
// and server middleware, in virtual time. It consists of tests because testing/synctest provides
// the clock; see README.md.
package shop
