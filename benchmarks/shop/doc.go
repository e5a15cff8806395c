// Package shop has three tiers of services that call each other through the real HTTP clients and servers' middleware, on a simulated
// clock. It consists of tests, since only they can have such a clock; see README.md.
package shop
