// Package routing checks when calls leave an endpoint: because it is overdue, ejected or slow, fails its
// health check, or is no longer the active one. One kind of request must not be taken for evidence about a
// whole endpoint, and real faults of the same appearance must still count.
// It has only tests.
package routing
