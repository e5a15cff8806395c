//go:build race

package testenv

// RaceDetector reports whether the race detector is on.
const RaceDetector = true
