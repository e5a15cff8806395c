// Package benchmarks compares the per-call overhead of Murmuration and other libraries in one run.
// It is a separate module, which keeps those libraries out of users' dependency graphs.
//
//	cd benchmarks && go test -bench . -benchmem
//
// Absolute times depend on the machine, so compare the ratios that BenchmarkPaths reports. Tests
// limit allocations and memory, but not times.
package benchmarks
