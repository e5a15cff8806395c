package quota

import (
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Cluster is the cluster whose members share a quota; *gossip.Cluster implements it. Nil, or a nil pointer, means that this process
// has the whole limit.
type Cluster = upstream.Cluster

// Limit is what a vendor allows a whole account. The zero Limit is one that has yet to be learned.
//
//	Count float64       // requests, tokens or points
//	Per   time.Duration // in this time; 0: at the same time
//	Burst float64       // at once; 0: most of the Count if Per is ten seconds or more, else what a second allows
//
// A limit on calls at the same time needs Release after each call. A cluster keeps such a limit well if it is 5 or more.
type Limit = limits.Limit

// Config configures a Limiter.
type Config struct {
	// Cluster is the cluster whose members share the quota. Nil means that this process has the whole limit.
	Cluster Cluster

	// Limit is what the vendor allows. If it is zero, the Limiter learns it from the vendor's responses, and until then every call
	// may go.
	Limit Limit

	// Unit is what the quota counts, as the vendor's headers name it, such as "tokens" or "input-tokens". They often tell of several
	// limits. Empty means requests.
	Unit string

	// Safe makes the members of a cluster send nothing that the others may not know of yet. More calls have to wait then, but the
	// limit holds even if demand rises in the very second in which the network fails.
	Safe bool

	// MaxWait is how long a call may wait for its turn. One whose turn would come later is refused at once. Zero means until the
	// deadline of its context, and a negative value that no call waits.
	MaxWait time.Duration

	// Shadow lets every call go at once. The Limiter only counts those that would have had to wait, or would have been refused. Without a
	// deadline and a MaxWait, a call counts as refused if it would have had to wait for more than ten seconds.
	Shadow bool

	// Hooks are functions that the Limiter calls to report what it does.
	Hooks Hooks
}

// Hooks are optional functions that report what a Limiter does. They run on the goroutine of the call that they are about, and should
// return soon, since the call waits for them.
//
//	Made    func(l *Limiter)                                         // is called by New with the Limiter that it is about to return
//	Waited  func(ctx context.Context, quota string, d time.Duration) // is called when a call may go that had to wait for its turn
//	Refused func(ctx context.Context, err *Error)                    // is called when a call may not go; it must not change the error
type Hooks = limits.Hooks

// ConfigError describes one fault in a Config.
type ConfigError struct {
	Field   string // name of the field
	Problem string // what is wrong with the field, and which values are allowed
}

func (e *ConfigError) Error() string { return "quota: " + e.Field + " " + e.Problem }

// Validate checks the configuration. The error lists every fault, joined as by errors.Join.
func (c Config) Validate() error {
	var limit, unit error
	if err := c.Limit.Check(); err != nil {
		limit = &ConfigError{Field: "Limit", Problem: "is not valid: " + err.Error()}
	}
	if len(c.Unit) > coord.MaxName {
		unit = &ConfigError{Field: "Unit", Problem: "is longer than any header's name for what is counted"}
	}
	return errors.Join(limit, unit)
}
