// Package heterogeneous tests failover between endpoints with different credentials, speeds and ways to fail, and
// what else must work alike for HTTP, gRPC and functions.
package heterogeneous
