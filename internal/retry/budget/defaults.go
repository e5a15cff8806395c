package budget

// The defaults below are in this package because the simulator's client needs them too.
// Members report most of them to each other as part of their policy. While a release with
// another default is being rolled out, they therefore find that their policies differ.

// The defaults of retry.Policy.
const (
	DefaultMaxAttempts = 3
	GrantedAttempts    = 5 // instead of DefaultMaxAttempts, where successes pay for retries
)

// The defaults of retry.BudgetConfig. The golden traces in internal/sim/script depend on
// some of them.
const (
	DefaultRatio    = .1
	DefaultMaxRatio = 3
	DefaultBurst    = 10 // without a cluster
	DefaultStipend  = 10

	// Where successes pay for retries, each pays for so many, and so many are saved up.
	SuccessPays = 1.5
	PaidBurst   = 20

	successPays = Tokens(SuccessPays * (1 << 20))
	paidBurst   = PaidBurst * One

	// In a cluster, the default for Burst is within these limits. See Rules.Burst.
	LeastClusterBurst = 1
	MostClusterBurst  = 2
)
