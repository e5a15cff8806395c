package gossip

import (
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// overrideSet holds the overrides that a member knows, and replicates them to other members.
type overrideSet struct {
	log          *slog.Logger
	queue        memberlist.TransmitLimitedQueue  // new overrides, which peers may not have yet
	verdictQueue *memberlist.TransmitLimitedQueue // verdicts, and overrides from a push/pull; see merge
	changed      syncutil.Signal
	dropped      syncutil.Signal // a gossiped override was dropped; see mayBeIncomplete

	mu        sync.Mutex
	store     *override.Store
	loggedAt  [override.NumRefusals]time.Time // when a rejection was last logged, by reason
	droppedAt time.Time                       // when the rate limit last dropped an override

	inForce atomic.Pointer[[]*inspect.Override] // as of the last refresh; see active
}

func newOverrideSet(c Config, verdictQueue *memberlist.TransmitLimitedQueue) *overrideSet {
	o := &overrideSet{
		log: c.Logger, verdictQueue: verdictQueue, changed: syncutil.NewSignal(), dropped: syncutil.NewSignal(),
		store: override.NewStore(c.Cluster, c.Operators),
	}
	o.queue.RetransmitMult = overrideRetransmitMult
	o.queue.NumNodes = verdictQueue.NumNodes
	o.queue.QueueBroadcast(queueAnchor{})
	o.inForce.Store(&[]*inspect.Override{})
	return o
}

// setOperators replaces the operators' keys.
func (o *overrideSet) setOperators(keys []ed25519.PublicKey) {
	now := time.Now()
	o.mu.Lock()
	o.store.SetOperators(keys)
	dropped := o.refresh(now)
	o.mu.Unlock()
	o.logExpired(now, dropped)
	for _, x := range dropped {
		if now.Before(x.Expires) {
			o.logOverride("gossip: an override has ended here, because it is signed with a key that is no longer an operator's", x)
		}
	}
}

// active returns the overrides in force, most recently issued first, including those of kinds that
// this member does not apply. The caller must not modify them.
//
// It checks their expiry itself, because active/passive groups go on reading overrides after Close
// has stopped the ticks. Ending them at Close instead could send the last writes of a process to a
// server that an operator has drained.
func (o *overrideSet) active() []*inspect.Override {
	all := *o.inForce.Load()
	if len(all) == 0 {
		return nil
	}
	now := time.Now()
	expired := func(x *inspect.Override) bool { return !now.Before(x.Expires) }
	if !slices.ContainsFunc(all, expired) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), expired)
}

// on returns the overrides that apply to an endpoint.
func (o *overrideSet) on(service, endpoint string) model.Overrides {
	return model.OverridesOn(o.active(), service, endpoint)
}

// inForceAt is like on, but includes the overrides that a route inherits from its group.
func (o *overrideSet) inForceAt(s *upstream.Service, endpoint string) model.Overrides {
	own := o.on(s.Name(), endpoint)
	if group, ok := s.RouteOf(); ok {
		own.Inherit(o.on(group, endpoint))
	}
	return own
}

// localRulesFor reports whether a LocalRules override covers a service, or the group of a route.
func (o *overrideSet) localRulesFor(s *upstream.Service) bool {
	if group, ok := s.RouteOf(); ok && model.LocalRulesFor(o.active(), group) != nil {
		return true
	}
	return model.LocalRulesFor(o.active(), s.Name()) != nil
}

// accept verifies and stores a signed override, and forwards it if it is new.
func (o *overrideSet) accept(now time.Time, signed []byte, source override.Source) (Override, error) {
	to := &o.queue
	if source == override.Exchanged { // see merge
		to = o.verdictQueue
	}
	o.mu.Lock()
	var ended []*inspect.Override
	accepted, isNew, err := o.store.Accept(now, signed, source)
	if err == nil && isNew {
		to.QueueBroadcast(newBroadcast("override/"+accepted.ID, wire.AppendOverride(nil, signed), clock.Now()))
		ended = o.refresh(now)
	}
	shouldLog := o.shouldLogRejection(now, err)
	if isRefusal(err, override.Paced) {
		o.droppedAt = now
		o.dropped.Notify()
	}
	o.mu.Unlock()
	if shouldLog {
		o.log.Warn("gossip: override rejected by this member; check that Config.Operators is the same on all members", "error", err)
	}
	if err != nil {
		return Override{}, err
	}
	o.logExpired(now, ended)
	switch {
	case !isNew:
	case accepted.Revoked:
		o.logOverride("gossip: an operator has revoked an override", accepted)
	case !accepted.Kind.Known():
		o.logOverride("gossip: this member forwards an override but does not obey it, because that needs a later version of this library", accepted)
	default:
		o.logOverride("gossip: an operator has placed an override", accepted, o.conflictAttrs(accepted)...)
	}
	return *accepted, nil
}

func isRefusal(err error, r override.Refusal) bool {
	var e *override.Error
	return errors.As(err, &e) && e.Refusal == r
}

// mayBeIncomplete reports whether this member may lack an override that others have. That is the
// case when overrides have recently arrived faster than their signatures may be checked, so that a
// genuine one may have been dropped. Members then push/pull more often; see rejoin.
func (o *overrideSet) mayBeIncomplete(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.droppedAt.IsZero() && now.Sub(o.droppedAt) < maxRejoinDelay
}

// rejectionLogInterval is the shortest time between log lines about overrides rejected for the same
// reason. The same override arrives again every 30 s.
const rejectionLogInterval = 10 * time.Minute

// shouldLogRejection reports whether to log err. Only rejections caused by this member's operator
// keys are logged, because members with other keys may apply the override.
func (o *overrideSet) shouldLogRejection(now time.Time, err error) bool {
	var e *override.Error
	if !errors.As(err, &e) {
		return false
	}
	if e.Refusal != override.NoOperators && e.Refusal != override.UnknownKey {
		return false
	}
	if now.Sub(o.loggedAt[e.Refusal]) < rejectionLogInterval {
		return false
	}
	o.loggedAt[e.Refusal] = now
	return true
}

// logOverride logs an event about an override. The caller must not hold the lock, because the
// logger is user code.
func (o *overrideSet) logOverride(what string, x *inspect.Override, more ...any) {
	o.log.Warn(what, append([]any{
		"override", x.Kind.String(), "service", x.Service, "endpoint", toPublic(x.Service, x.Endpoint),
		"author", x.Author, "key", x.Key, "reason", x.Reason, "issued", x.Issued, "expires", x.Expires, "id", x.ID,
	}, more...)...)
}

// conflictAttrs returns log attributes that name the overrides that a new one overrules, and those
// that overrule it, as when two operators act at the same time.
func (o *overrideSet) conflictAttrs(accepted *inspect.Override) (attrs []any) {
	var overrules, by []string
	for _, x := range o.active() {
		switch who := x.ID + " (" + x.Author + ")"; {
		case model.Overrules(accepted, x):
			overrules = append(overrules, who)
		case model.Overrules(x, accepted):
			by = append(by, who)
		}
	}
	if len(overrules) > 0 {
		attrs = append(attrs, "overrules", overrules)
	}
	if len(by) > 0 {
		attrs = append(attrs, "overruled_by", by)
	}
	return attrs
}

// refresh updates the overrides in force, and returns those that have ended.
func (o *overrideSet) refresh(now time.Time) (ended []*inspect.Override) {
	was, is := *o.inForce.Load(), o.store.Active(now)
	if slices.Equal(was, is) {
		return nil
	}
	o.inForce.Store(&is)
	o.changed.Notify()
	return slices.DeleteFunc(slices.Clone(was), func(x *inspect.Override) bool { return slices.Contains(is, x) })
}

// expire removes the overrides that have expired.
func (o *overrideSet) expire(now time.Time) {
	o.mu.Lock()
	ended := o.refresh(now)
	o.store.Forget(now)
	o.mu.Unlock()
	o.logExpired(now, ended)
}

// logExpired logs the overrides in ended that have reached their expiry time.
func (o *overrideSet) logExpired(now time.Time, ended []*inspect.Override) {
	for _, x := range ended {
		if !now.Before(x.Expires) {
			o.logOverride("gossip: an operator's override has expired", x)
		}
	}
}

// fillHealth sets the override counters in h.
func (o *overrideSet) fillHealth(h *diagnostics.Health) {
	o.mu.Lock()
	defer o.mu.Unlock()
	h.Overrides = 0
	for _, x := range o.active() {
		if x.Kind.Known() {
			h.Overrides++
		}
	}
	h.OverridesRefused = make(map[string]uint64, override.NumRefusals)
	for r, n := range o.store.Refused() {
		h.OverridesRefused[override.Refusal(r).String()] = n
	}
}

// Two members exchange their state over TCP (a push/pull) when one of them joins, and every 30 s.
// The state is a version byte followed by all overrides, each preceded by its length. See
// handover.go for what may follow.
const (
	stateVersion = 1
	maxState     = 1 + 2*override.MaxHeld*(override.MaxSigned+2)
)

func (o *overrideSet) state() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	b := []byte{stateVersion}
	for _, signed := range o.store.Signed() {
		b = appendEntry(b, signed)
	}
	return b
}

// merge accepts the overrides in another member's state, up to the first malformed entry.
//
// It returns the bytes after the overrides; see endOfOverrides. It stops at a forged override.
//
// The overrides are forwarded, because the other member may come from the other side of a
// partition. After a join, however, most of them are new only to this member, and there may be a
// whole day's worth. They therefore go into the verdict queue, which retransmits less often.
func (o *overrideSet) merge(now time.Time, b []byte) (rest []byte) {
	if len(b) == 0 || b[0] != stateVersion || len(b) > maxState {
		return nil
	}
	b = b[1:]
	for held := 0; ; held++ {
		if n, size := binary.Uvarint(b); n == endOfOverrides {
			return b[size:]
		}
		signed, ok := nextEntry(&b)
		if !ok || held == 2*override.MaxHeld {
			return nil
		}
		// The store counts rejections.
		if _, err := o.accept(now, signed, override.Exchanged); isRefusal(err, override.BadSignature) {
			return nil
		}
	}
}
