// Package upgrade tests the steps of docs/upgrading.md for which no remedy serves both releases. Each
// test runs a program of an earlier release after its step. The package has only tests.
package upgrade
