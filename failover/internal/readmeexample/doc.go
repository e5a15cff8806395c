// Package readmeexample runs the first example of the README as real processes on loopback, while its
// primary is down. It has only tests, which need SLOW=1.
package readmeexample
