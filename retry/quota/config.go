package quota

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Cluster is the cluster whose members share a quota; *gossip.Cluster implements it. Nil, or a nil
// pointer, means that this process has the whole limit.
type Cluster interface{ coord.Cluster }

// Limit is what an API provider allows a whole account. The zero Limit is learned from responses.
//
// In a cluster, a member can spend its share of a fiftieth of the burst at once, or of one second's
// worth if that is more. The rest of the burst proceeds at up to three times the rate. If Per is at
// least 10 s and Burst is not below Count, calls may also use what the provider reports as left.
//
// A concurrency limit needs Release after each call. A cluster enforces such a limit well if it is
// 5 or more.
type Limit struct {
	Count float64       // requests, tokens or points
	Per   time.Duration // the period of Count; 0 for a concurrency limit
	Burst float64       // 0 means most of Count if Per is at least 10 s, else one second's worth
}

// Config configures a Limiter.
type Config struct {
	// Cluster is the cluster whose members share the quota. Nil means that this process has the
	// whole limit.
	Cluster Cluster

	// Limit is what the provider allows. If it is zero, the Limiter learns it from the provider's
	// responses, and admits every call until then.
	Limit Limit

	// Unit is what the quota counts, as the provider's headers name it, such as "tokens" or
	// "input-tokens". It selects among the several limits that headers often describe. Empty means
	// requests.
	Unit string

	// Safe restricts each member of a cluster to the usage that the aggregators have acknowledged.
	// More calls have to wait, but the limit holds even if demand rises just as the network fails.
	// A member saves only its share of one second for a burst.
	//
	// In a partition it holds for about five minutes, if no replica starts meanwhile. After that each
	// side has the whole limit, because a lasting partition cannot be told from a crash of the other
	// members. A new replica counts as the replacement of a missing one, so a deploy during a partition
	// doubles the usage within seconds.
	Safe bool

	// MaxWait is how long a call may wait for quota. A call that would have to wait longer is
	// rejected as soon as that is known. Zero means until shortly before the deadline of its context,
	// and a negative value that no call waits. Under a concurrency limit in a cluster, a call still asks
	// the aggregators for a slot.
	MaxWait time.Duration

	// Shadow admits every call at once. The Limiter only counts the calls that would have waited or
	// been rejected. Without a deadline and a MaxWait, a call counts as rejected if it would have
	// waited for more than ten seconds.
	Shadow bool

	// Hooks are functions that the Limiter calls to report what it does.
	Hooks Hooks
}

// ConfigError describes one fault in a Config.
type ConfigError struct {
	Field   string // name of the field
	Problem string // what is wrong with the field, and which values are allowed
}

func (e *ConfigError) Error() string { return "quota: " + e.Field + " " + e.Problem }

// Validate checks the configuration. The error lists every fault, joined as by errors.Join.
func (c Config) Validate() error {
	var limit, unit error
	if err := limits.Limit(c.Limit).Check(); err != nil {
		limit = &ConfigError{Field: "Limit", Problem: "is not valid: " + err.Error()}
	}
	if len(c.Unit) > coord.MaxName {
		unit = &ConfigError{Field: "Unit", Problem: "is too long to be a unit in a rate limit header"}
	}
	return errors.Join(limit, unit)
}

// Hooks are optional functions that report what a Limiter does. They run on the goroutine of the
// call, so they should return quickly. If a hook panics, its call uses no quota.
type Hooks struct {
	// Made is called with the Limiter that New is about to return.
	Made func(l *Limiter)
	// Waited is called when a call is admitted after waiting.
	Waited func(ctx context.Context, quota string, d time.Duration)
	// Refused is called when a call is rejected. It must not change the error.
	Refused func(ctx context.Context, err *Error)
}
