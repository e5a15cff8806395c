package attempts

// Key is the idempotency key of a call that nothing else makes repeatable. Group is the *failover.Group
// of the call, so that nested calls to other services ignore it.
type Key struct {
	Group any
	Value string
}
