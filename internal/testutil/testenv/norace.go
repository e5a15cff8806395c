//go:build !race

package testenv

// RaceDetector reports whether the race detector is on. It slows everything down, and makes a
// sync.Pool drop some of its items.
const RaceDetector = false
