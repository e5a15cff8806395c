// Package testenv tells tests whether the race detector is on. It makes everything slower, and
// makes a sync.Pool drop some of its items.
package testenv
