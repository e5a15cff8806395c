package failover

// Exported for the tests of package failover_test.
const (
	DefaultDrainOver = defaultDrainOver
	DefaultWeight    = defaultWeight
)
