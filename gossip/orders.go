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

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// orders holds the operators' orders that a member knows.
type orders struct {
	log     *slog.Logger
	news    memberlist.TransmitLimitedQueue  // new orders, which other members may not have heard yet
	casts   *memberlist.TransmitLimitedQueue // verdicts, and orders from another member's full state; see merge
	changed syncutil.Signal
	missed  syncutil.Signal // a gossiped order was not looked at; see missing

	mu   sync.Mutex
	book *override.Store
	told [override.NumRefusals]time.Time // when a refused order was last logged, by reason
	last time.Time                       // when a gossiped order was last not looked at

	inForce atomic.Pointer[[]*model.Override]
}

func newOrders(c Config, casts *memberlist.TransmitLimitedQueue) *orders {
	o := &orders{
		log: c.Logger, casts: casts, changed: syncutil.NewSignal(), missed: syncutil.NewSignal(),
		book: override.NewStore(c.Cluster, c.Operators),
	}
	o.news.RetransmitMult, o.news.NumNodes = orderMult, casts.NumNodes
	o.news.QueueBroadcast(anchor{})
	o.inForce.Store(&[]*model.Override{})
	return o
}

// setOperators replaces the operators' keys.
func (o *orders) setOperators(keys []ed25519.PublicKey) {
	now := time.Now()
	o.mu.Lock()
	o.book.SetOperators(keys)
	dropped := o.renew(now)
	o.mu.Unlock()
	o.tellExpired(now, dropped)
	for _, x := range dropped {
		if now.Before(x.Expires) {
			o.tell("gossip: an override has ended here, because it is signed with a key that is no longer an operator's", x)
		}
	}
}

// active returns the orders in force, the latest issued first. That includes orders of a kind that
// this member does not obey. The orders must not be changed.
func (o *orders) active() []*model.Override { return *o.inForce.Load() }

// on returns the orders that count for an endpoint.
func (o *orders) on(service, endpoint string) model.Orders {
	return model.OrdersOn(o.active(), service, endpoint)
}

// take takes a signed override, and passes it on if it is new.
func (o *orders) take(now time.Time, signed []byte, came override.Source) (Override, error) {
	to := &o.news
	if came == override.Exchanged { // see merge
		to = o.casts
	}
	o.mu.Lock()
	var ended []*model.Override
	order, news, err := o.book.Accept(now, signed, came)
	if err == nil && news {
		to.QueueBroadcast(newCast("override/"+order.ID, wire.AppendOverride(nil, signed), clock.Now()))
		ended = o.renew(now)
	}
	tell := o.refuses(now, err)
	if isRefusal(err, override.Paced) {
		o.last = now
		o.missed.Notify()
	}
	o.mu.Unlock()
	if tell {
		o.log.Warn("gossip: override rejected by this member; check that Config.Operators is the same on all members", "error", err)
	}
	if err != nil {
		return Override{}, err
	}
	o.tellExpired(now, ended)
	switch {
	case !news:
	case order.Revoked:
		o.tell("gossip: an operator has revoked an override", order)
	case !order.Kind.Known():
		o.tell("gossip: this member forwards an override but does not obey it, because that needs a later version of this library", order)
	default:
		o.tell("gossip: an operator has placed an override", order, o.contradicts(order)...)
	}
	return *order, nil
}

func isRefusal(err error, r override.Refusal) bool {
	var e *override.Error
	return errors.As(err, &e) && e.Refusal == r
}

// missing reports whether this member may lack an order that the others have. Somebody gossips more orders than it can look
// at, so a genuine one among them may have been dropped. Then members exchange their full state more often; see rejoin.
func (o *orders) missing(now time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return !o.last.IsZero() && now.Sub(o.last) < rejoinTo
}

// refusalsEvery is how often refused orders are logged for the same reason. The same order arrives
// again every 30 s.
const refusalsEvery = 10 * time.Minute

// refuses reports whether to log why an order was refused. That is so if this member's operator
// keys are the reason, because members with other keys may obey the order.
func (o *orders) refuses(now time.Time, err error) bool {
	var e *override.Error
	if !errors.As(err, &e) || e.Refusal != override.NoOperators && e.Refusal != override.UnknownKey || now.Sub(o.told[e.Refusal]) < refusalsEvery {
		return false
	}
	o.told[e.Refusal] = now
	return true
}

// tell logs an order. No lock is held, because a logger may do anything.
func (o *orders) tell(what string, x *model.Override, more ...any) {
	o.log.Warn(what, append([]any{
		"override", x.Kind.String(), "service", x.Service, "endpoint", x.Endpoint,
		"author", x.Author, "key", x.Key, "reason", x.Reason, "issued", x.Issued, "expires", x.Expires, "id", x.ID,
	}, more...)...)
}

// contradicts returns attributes that name the orders which a new one overrules, and those by which it is overruled, as when
// two people have placed theirs at the same time.
func (o *orders) contradicts(order *model.Override) (attrs []any) {
	var overrules, by []string
	for _, x := range o.active() {
		switch who := x.ID + " (" + x.Author + ")"; {
		case order.Overrules(x):
			overrules = append(overrules, who)
		case x.Overrules(order):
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

// renew updates the orders in force, and returns those that have ended.
func (o *orders) renew(now time.Time) (ended []*model.Override) {
	was, is := o.active(), o.book.Active(now)
	if slices.Equal(was, is) {
		return nil
	}
	o.inForce.Store(&is)
	o.changed.Notify()
	return slices.DeleteFunc(slices.Clone(was), func(x *model.Override) bool { return slices.Contains(is, x) })
}

// expire ends the orders that have expired.
func (o *orders) expire(now time.Time) {
	o.mu.Lock()
	ended := o.renew(now)
	o.book.Forget(now)
	o.mu.Unlock()
	o.tellExpired(now, ended)
}

// tellExpired logs those of the orders that ended because their time was over.
func (o *orders) tellExpired(now time.Time, ended []*model.Override) {
	for _, x := range ended {
		if !now.Before(x.Expires) {
			o.tell("gossip: an operator's override has expired", x)
		}
	}
}

// fill fills in what Health says about overrides.
func (o *orders) fill(h *Health) {
	o.mu.Lock()
	defer o.mu.Unlock()
	h.Overrides = 0
	for _, x := range o.active() {
		if x.Kind.Known() {
			h.Overrides++
		}
	}
	h.OverridesRefused = make(map[string]uint64, override.NumRefusals)
	for r, n := range o.book.Refused() {
		h.OverridesRefused[override.Refusal(r).String()] = n
	}
}

// Two members exchange their state over TCP when one of them joins, and every 30 s. It is a version
// byte followed by all overrides, each preceded by its length. See handover.go for what may follow.
const (
	stateVersion = 1
	maxState     = 1 + 2*override.MaxHeld*(override.MaxSigned+2)
)

func (o *orders) state() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	b := []byte{stateVersion}
	for _, signed := range o.book.Signed() {
		b = appendEntry(b, signed)
	}
	return b
}

// merge takes the orders from another member's state, as far as the state can be read.
//
// It returns what follows the orders: see endOfOrders. A state with a forged order is read no further.
//
// The orders are passed on, because the other member may come from the other side of a split. But
// after a join most of them are new only to this member, and there may be a whole day of them. So
// they go into the queue for verdicts, which transmits each message fewer times.
func (o *orders) merge(now time.Time, b []byte) (rest []byte) {
	if len(b) == 0 || b[0] != stateVersion || len(b) > maxState {
		return nil
	}
	b = b[1:]
	for held := 0; ; held++ {
		if n, size := binary.Uvarint(b); n == endOfOrders {
			return b[size:]
		}
		signed, ok := next(&b)
		if !ok || held == 2*override.MaxHeld {
			return nil
		}
		if _, err := o.take(now, signed, override.Exchanged); isRefusal(err, override.BadSignature) { // the book counts refused orders
			return nil
		}
	}
}
