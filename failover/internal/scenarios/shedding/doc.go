// Package shedding tests that a fleet does not amplify the load on a server that sheds it, while retries
// still cure failures that are unrelated to load. It has only tests.
//
// For 30 s, a server can serve only 50 to 80 % of 20 to 150 calls a second. It returns 503 either for
// its excess or by chance. The worlds also draw a latency of 20 to 150 ms and a deadline of 1 to 10 s.
// Each runs with plain calls, separate replicas and a cluster.
//
//	go test ./failover/internal/scenarios/shedding -v -timeout 0 -worlds 16 -seed 640100 -replicas 12
//
// A seed fixes a world and its calls, but not the timing of gossip or the library's random numbers.
//
// # Results
//
// The table has the means of that command's worlds, for three sizes of the fleet. Each cell shows
// separate replicas and then a cluster. A costly rejection is a quarter of the work for a request.
//
//	failed calls, %               plain   3 replicas    12 replicas   30 replicas
//	free rejections               40      30, 30        33, 33
//	costly rejections             53      47, 46        53, 50        65, 54
//	the same, fail-fast calls     53      56, 55        60, 57        67, 60
//	the same, a wide latency      53      51, 50        63, 52
//	random failures               39      2, 2          3, 2
//	the same, fail-fast calls     39      2, 2          2, 2          2, 3
//
//	requests for each call
//	free rejections               1       1.06, 1.04    1.14, 1.10
//	costly rejections             1       1.04, 1.03    1.19, 1.10    1.55, 1.21
//	the same, fail-fast calls     1       1.08, 1.05    1.21, 1.13    1.43, 1.20
//	the same, a wide latency      1       1.18, 1.08    1.45, 1.13
//
// Each replica detects the server's queue from its own responses. The fewer it gets, and the more their
// latency varies, the more retries it sends first.
package shedding
