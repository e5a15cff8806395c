// Package wrappers checks HTTP transports that wrap those of the library, or that the library wraps.
// It has only tests.
package wrappers
