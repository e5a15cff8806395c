// Package overload checks that bursts, steps in latency and load shedding cost no needless calls.
// It has only tests.
package overload
