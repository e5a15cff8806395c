// Package recovery checks that a cluster serves the calls that have waited through an outage, and so
// loses no more calls than separate replicas. It has only tests.
//
// Members, HTTP and gRPC are real, the servers' capacity is a model, and time is virtual.
package recovery
