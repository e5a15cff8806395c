// Package memory tests that the heap of a long-running process levels off. It is a package of its
// own because other tests in the same binary would disturb the measurement.
//
//	SLOW=1 go test -v ./failover/internal/scenarios/memory
//
// The heap levels off at about 0.9 MB for one process, and 8 MB for three members together. The
// tests turn keep-alives off, because net/http itself would keep a small entry for each host whose
// last connection never became idle.
package memory
