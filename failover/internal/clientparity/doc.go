// Package clientparity checks that calls through a failover.Group behave like those of plain net/http and
// grpc-go. It has only tests.
package clientparity
