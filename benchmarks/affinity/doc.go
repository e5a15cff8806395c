// Package affinity compares failover.WithAffinity with the ring_hash balancer of grpc-go. Real gRPC
// clients call modelled pods over in-memory connections, in virtual time. It has only tests.
package affinity
