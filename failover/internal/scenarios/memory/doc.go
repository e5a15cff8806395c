// Package memory tests that the heap of a long-running process levels off. It is a package of its
// own because other tests in the same binary would disturb the measurement.
package memory
