// Package shedding compares the load and the failed calls of several libraries at a server that rejects a
// part of its requests. It has only tests, because it runs in virtual time.
//
// The worlds are those of internal/testutil/sheddingworlds. README.md has the command and the
// results.
package shedding
