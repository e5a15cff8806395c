//go:build !race

package racedetector

// RaceDetector reports whether the race detector is on.
const RaceDetector = false
