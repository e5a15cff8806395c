package budget

// The defaults below are in this package because the simulator's client needs them too. Members
// report most of them to each other as part of their policy, so a release that changes one is
// reported as configuration drift during its rollout.

// The defaults of retry.Policy.
const (
	DefaultMaxAttempts = 3
	CreditMaxAttempts  = 5 // replaces DefaultMaxAttempts in a group and in a cluster
)

// The defaults of retry.BudgetConfig. The golden traces in internal/sim/script depend on
// some of them.
const (
	DefaultRatio    = 0.1 // tokens that a first attempt earns
	DefaultMaxRatio = 3   // most tokens that a call earns
	DefaultBurst    = 10  // bucket size without a cluster, in tokens
	DefaultBaseRate = 10  // tokens per second for the whole cluster

	SuccessCredit = 1.5 // tokens that a success earns
	CreditBurst   = 20  // bucket size if successes earn tokens

	creditBurst = CreditBurst * One

	// These bound the default bucket size in a cluster if successes earn nothing; see Rules.Burst.
	MinClusterBurst = 1
	MaxClusterBurst = 2
)

// MaxAttempts returns how many attempts a call may make. A configured number of 0 means the
// default, which is higher in a group and in a cluster.
func MaxAttempts(configured int, b *Budget) int {
	switch {
	case configured < 0:
		return 1
	case configured > 0:
		return configured
	case b != nil && !b.rules.Load().noCluster:
		return CreditMaxAttempts
	}
	return DefaultMaxAttempts
}
