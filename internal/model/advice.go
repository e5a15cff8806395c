package model

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// Advice is what a member concludes from the fresh verdicts about one endpoint. It is immutable
// once published; readers load it with one atomic read.
type Advice struct {
	Phi  Phi        // fraction of first tries that may go
	Mode coord.Mode // which retries may go

	// Mix is how the first attempts of all members spread over the classes; zero while nothing is restricted, or if
	// nobody uses classes. Cut is what it comes to for the members' calls of each class. It is set when the advice is published.
	Mix Mix
	Cut Cut

	// Outage is the state of the circuit breaker that the members share. It applies whatever Told says.
	Outage Outage

	// Source is who decided. It is SourceLocal when only local rules are in force.
	Source Source

	// Told says that Phi is only what the cluster tells, or what this process's own window has let through: nobody applies it.
	// A process that makes enough calls knows sooner than the cluster how many may be under way.
	Told bool

	// Answers says that two stewards see the endpoint answer others. A member whose own calls get none then knows that it
	// does not stand still. With Told it is set only where calls vanish.
	Answers bool

	// Scripted says that a test has set the advice. Calls do not wait for it to change.
	Scripted bool

	// Frozen says that an operator has frozen the endpoint while the cluster restricted
	// nothing. The local breaker then keeps its state.
	Frozen bool

	// Relief is the share of the first attempts drawn for this endpoint that are drawn again, because its
	// siblings have less to do.
	Relief Share

	// Spillover is how many attempts a second this member may send here in place of a nearer endpoint,
	// by the endpoint's capacity. It is 0 if the cluster has set no limit.
	Spillover float32

	// Avoid is the share of the first attempts drawn for this endpoint that go to its siblings instead,
	// because these do much better, and Fault is the reason; see package avoid. Avoiding says why
	// this is so, and may be nil while it is not.
	Avoid Phi
	Fault Fault
	*Avoiding

	// Fresh is the number of stewards whose verdict is fresh.
	//
	// Lately says that there were at least two a short time ago. Stewards change, and until the
	// new ones have spoken no member should act on its own.
	//
	// Well is about the local time as of which two stewards had seen most attempts succeed; 0
	// if never. It is needed because stewards that report no trouble may just have seen no
	// attempts. WellFrom is since when they have seen successes without a gap.
	Fresh          int
	Lately         bool
	Well, WellFrom time.Duration

	// Shaky is the last advice that held back calls, for a while after it has ended; see Troubled. It is nil where the endpoint is the
	// only one, and with Told.
	Shaky *Advice

	// Tag numbers the periods in which Phi did not change; it grows by one with every change of
	// Phi. Era grows by one whenever a restriction or an outage ends, which is when local breakers start
	// afresh. Both are set when the advice is published.
	Tag, Era uint64

	// Evidence is the evidence of the steward whose verdict decided. AsOf is the local time at
	// which it was current.
	Evidence Evidence
	AsOf     time.Duration

	// Begun says why the endpoint began to be restricted, and is nil while it is not. It is set when the advice is
	// published.
	Begun *Beginning

	// SlowFrom is the latency above which the cluster calls a success slow; 0 when unknown.
	SlowFrom time.Duration

	Speed Speed // by the reports of all members

	Usual float64 // calls a second that a member usually makes, to within a third; 0: unknown
	Fleet int     // how many members call the endpoint, to within half; 0: unknown

	// Until is the local time until which retries to the endpoint must wait, because it has
	// asked at least two members for that (pushback); 0 if it has not. First attempts do not
	// wait.
	Until time.Duration

	// Failing is about how many members have seen attempts fail lately. The more there are, the
	// further retries are spread out. It is 0 when unknown.
	Failing int

	// Override is the operator's order that decided, if Source is SourceOperator. Routing is
	// the order that says where first attempts go; it decides nothing else.
	Override, Routing *Override

	// RetriesOff is the order that turns retries off, whatever Mode says. Everything else works
	// as usual: failed calls may be diverted, and the local breaker decides.
	RetriesOff   *Override
	RetriesOffAt time.Duration // since when it has been in force here

	// Refusal is the error that a dimmed first attempt gets. It is prepared once per change of
	// advice, so that a refusal allocates nothing, and set when the advice is published. If there is a Cut,
	// Refusals has an error for each class instead, the highest first.
	Refusal  error
	Refusals *[criticality.Classes]error
	Look     string // ends their texts, if it is known for whom the endpoint fails

	// Shadow is what the cluster and operators advise while this process is in shadow mode and
	// does not follow it; else nil. All other fields then say what this process decides by itself.
	Shadow *Advice

	// Counts counts the attempts that are sent under the advice. It is set when the advice is
	// published, and only package board knows what it is.
	Counts any
}

// Avoiding says why first attempts avoid an endpoint.
type Avoiding struct {
	AvoidedOn Evidence
	AvoidedAt time.Duration // the local time since when they do, and at which the evidence was current
}

// InForce reports whether the advice restricts something or is an operator's override, which may also
// let everything through. Advice that only delays or spreads retries is not in force.
func (a *Advice) InForce() bool { return a.limits() || a.Outage.Down() }

// Binds reports whether the advice replaces the local breaker. Advice that only informs this member does
// not, and neither does the shared circuit breaker, which applies in addition.
func (a *Advice) Binds() bool { return !a.Told && a.limits() }

func (a *Advice) limits() bool {
	return a.Phi < PhiFull || a.Mode != coord.RetryAll || a.Source == SourceOperator
}

// Admitted returns the fraction of first attempts that errors, states and the log give while the shared
// circuit breaker is not closed. Probes of an endpoint that fails fast do not count, as with a local breaker.
func (a *Advice) Admitted() Phi {
	if a.Outage.State == Unresponsive {
		return min(a.Phi, Probed)
	}
	return 0
}

// RetryMode returns which retries are allowed, with operators' orders taken into account.
func (a *Advice) RetryMode() coord.Mode {
	if a.RetriesOff != nil {
		return coord.RetryNone
	}
	return a.Mode
}

// Retries reports whether the endpoint gets any retries.
func (a *Advice) Retries() bool {
	return a.RetryMode() != coord.RetryNone && (a.Phi == PhiFull || a.Told) && (a.Shaky == nil || a.Ordered()) && !a.Outage.Down()
}

// Troubled reports whether anything is in force at the endpoint, or calls were held back a moment ago. Then it gets neither retries nor
// the calls of its siblings. If all are overloaded, the first one to recover would get those of all, for as long as the cluster needs to
// say so.
func (a *Advice) Troubled() bool { return a.InForce() || a.Shaky != nil }

// Ordered reports whether an operator has set Phi, and not the cluster.
func (a *Advice) Ordered() bool { return a.Source == SourceOperator || a.Frozen }

// Lets returns the share of the first attempts of a class that may go. It is the same for all while nobody uses classes.
func (a *Advice) Lets(c criticality.Class) Phi {
	if a.Cut == (Cut{}) {
		return a.Phi
	}
	return a.Cut[criticality.Of(c)]
}

// RefusalOf returns the error for a dimmed first attempt of a class, or nil if none is prepared.
func (a *Advice) RefusalOf(c criticality.Class) error {
	if a.Refusals != nil {
		return a.Refusals[criticality.Of(c)]
	}
	return a.Refusal
}

// WellSince reports whether most attempts of other members succeeded all the time from before
// the given local time until after it. If so, a member whose attempts failed at that time was
// the only one.
func (a *Advice) WellSince(at time.Duration) bool { return a.WellFrom < at && at < a.Well }

// Alone reports whether the member decides by itself, since it hears no cluster.
func (a *Advice) Alone() bool { return a.Told && !a.Coordinated() }

// Coordinated reports whether at least two stewards are fresh, so that the cluster can be
// expected to act on what this member sees.
func (a *Advice) Coordinated() bool { return a.Fresh >= 2 }

// Given returns what the cluster and operators advise, whether or not this process follows it.
func (a *Advice) Given() *Advice {
	if a.Shadow != nil {
		return a.Shadow
	}
	return a
}

// SpilloverShare is how much of its capacity an endpoint may reach through spillover.
const SpilloverShare = 0.75
