// Package migration tests the blocks of docs/migration.md. Each runs beside the library that it
// replaces, in virtual time and on an in-memory network, and must save at least as many reads.
//
//	cd benchmarks && go test -v ./migration
package migration
