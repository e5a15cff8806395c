// Package wire defines the messages that members exchange. It knows no network and no clock;
// it only turns values into bytes and back.
//
// # Format
//
// A message is
//
//	report   = kind (1 byte) | version (1 byte) | section*
//	verdicts = kind (1 byte) | version (1 byte) | age (4 bytes) | section*
//	ask      = kind (1 byte) | version (1 byte) | section*
//	loan     = kind (1 byte) | version (1 byte) | section*
//	override = kind (1 byte) | version (1 byte) | what an operator has signed
//	switch   = kind (1 byte) | version (1 byte) | fields, see switchover.go
//	section  = tag (uvarint) | length (uvarint) | payload
//
// The age is in milliseconds, big endian. It has a fixed place so that a relay can add to it
// without decoding the rest. The sections are:
//
//	1 origin   member | incarnation | seq
//	2 service  name | row row*
//	3 loan     name of a service | nonce | amount, in loans only
//	4 echo     see Echo
//	5 quotas   row row*; in reports and verdicts only, see row.go
//	row        length (uvarint) | fields
//
// Every message except an override and a switch has one origin. Reports and verdicts have any number of
// service sections; asks and loans have one loan section, and may have an echo. A service section names the service
// once for all of its rows, and two neighbouring sections never name the same service. Rows keep
// their order. Rows of one service should therefore be neighbours; otherwise the name is written
// again. The fields of a row have no tags, only an order, which is in row.go.
//
// Numbers are uvarints in their shortest form, at most 10 bytes. A name is a length followed by
// that many bytes of UTF-8. Durations are in whole microseconds. Health and Phi are sent as the
// difference from their maximum, which takes one byte while all is well.
//
// Fields of a row that were added after the first release are optional. Zeros at the end of a
// row are left out, and a missing field is zero. A row that ends in an optional zero is refused,
// so that every row has only one form.
//
// # Compatibility
//
// Members of different releases work together in one cluster. Sections come in ascending order
// of their tags. Tag 0 is never used, so that zero padding is noticed. The following lists what
// a later release may do, and how earlier releases react:
//
//   - Add a section: they skip it.
//   - Append fields to the origin, a row or a loan: they skip them. In a row such fields must be
//     optional numbers, and zero must mean the same as a missing field.
//   - Add a mode or a state at the end of its constants: they read the most restrictive value of
//     the first release instead, which is sent in the old place; see enum.
//   - Add a kind of operator's order, with a row in its table (see model.OverrideKind): they
//     keep it and pass it on byte for byte, but do not obey it.
//   - Append fields to an operator's order: they obey the order as if it had none. An order that
//     must not be understood that way needs a kind of its own.
//   - Give up a field: it is written as zero for ever, and ignored when read.
//   - Add a kind of message: they drop it and count it as malformed.
//
// Only the first release is stricter. It refuses orders of unknown kinds or with unknown fields,
// and it refuses a whole message if a flag is above 1, which all others read as true.
//
// No field ever changes its place, its unit or its limit. If a number exceeds its limit, the
// whole message is refused. So is a message whose version byte is above Version; that byte is
// raised only when old decoders must not read on.
//
// # Guarantees
//
//  1. Decoding what Append has written gives the same value, with two exceptions. Durations lose
//     fractions of a microsecond (Age: of a millisecond). Counts and durations above their limit
//     become the limit, so that one odd number does not silence a member.
//  2. Encoding what Decode has accepted without unknown parts gives the same bytes. Unknown parts
//     are sections, fields and values that this build does not know, or would write differently.
//  3. Everything is limited before memory is allocated: messages to MaxMessage bytes and MaxRows
//     rows, names to between 1 and coord.MaxName bytes (member names to MaxMember), and numbers
//     to the limits below. Decode does not panic, does not keep its input, and allocates no more
//     than a small multiple of its size.
package wire

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/quota"
)

// Limits of a message.
const (
	Version    = 1
	MaxMessage = 1200 // in bytes; the transport would silently drop larger ones
	MaxRows    = 64   // in one message
	MaxMember  = 128  // length of a member's name in bytes
	MaxZones   = 8    // in one verdict
)

// Limits of numbers. Incarnation, Seq and Tag have none, since they are only compared.
const (
	// MaxCount is small enough to add up 255 counts without overflow.
	MaxCount = 1 << 56

	// MaxSpan, about 12.7 days, is the limit of durations that are measured or configured.
	MaxSpan = time.Microsecond << 40

	// MaxSum, about 285 years, is the limit of the summed latencies in Totals and TagCounts.
	// These grow for as long as the process lives, and by many seconds each second. The
	// difference of two sums always fits a Duration, but limit such differences before adding
	// them up.
	MaxSum = time.Microsecond << 53

	// MaxAge, about 49.7 days, is the limit of Verdicts.Age.
	MaxAge = (1<<32 - 1) * time.Millisecond
)

// Kind is the kind of a message.
type Kind uint8

// The kinds of message.
const (
	KindReport   Kind = 1 // from a member to the stewards of its services
	KindVerdicts Kind = 2 // from a steward to all members, or in answer to a report
	KindAsk      Kind = 3 // a member's request for a loan, to another member
	KindLoan     Kind = 4 // the answer to a KindAsk
	KindOverride Kind = 5 // from an operator to all members; see Override

	KindSwitchover Kind = 6 // between the members that have an active/passive group for a service
)

// Origin names the member that wrote a message, and orders the messages of that member. A
// member's name should be used by one process only; if several share it, Incarnation orders
// them.
type Origin struct {
	Member      string
	Incarnation uint64
	Seq         uint64
}

// Newer reports whether o was written after p by the same member.
func (o Origin) Newer(p Origin) bool {
	return o.Incarnation > p.Incarnation || o.Incarnation == p.Incarnation && o.Seq > p.Seq
}

// Report is what a member reports to a steward. It holds cumulative counters, so a lost, late
// or repeated report does not matter once a newer one has arrived. A report that does not fit
// into one message is split. Each part is complete in itself and has its own sequence number.
type Report struct {
	Origin Origin
	Rows   []ReportRow
	Quotas []QuotaRow // in the order of their names
}

// ReportRow is the part of a report about one endpoint.
type ReportRow struct {
	Service string
	Health  uint8  // how far the member trusts its own view, from 0 (not at all) to 255 (fully)
	Policy  uint32 // hash of the member's settings for the service; 0 if this row does not carry it
	L0      time.Duration
	model.Sample
}

// Verdicts holds a steward's decisions about one or more endpoints.
type Verdicts struct {
	Origin Origin
	// Age is the time since the rows were decided, in whole milliseconds. It has a fixed width
	// in the encoded message, so that a relay can add the time for which it held the message
	// (see SetAge).
	Age    time.Duration
	Rows   []VerdictRow
	Levels []LevelRow // of quotas, in the order of their names
}

// VerdictRow is a steward's decision about one endpoint.
type VerdictRow struct {
	Service   string
	Endpoint  string
	Phi       model.Phi
	Mode      coord.Mode
	State     State
	Policy    uint32        // the Policy of most members that run Program and report on the service; 0 if all have the same
	L0        time.Duration // healthy mean latency; 0 if unknown
	SlowFrom  time.Duration // latency above which a success counts as slow
	Latency   time.Duration // mean latency of the successes in the window
	Window    time.Duration // the span that Failures and Outcomes cover
	Demand    uint64        // first attempts that callers wanted to send, in thousandths per second
	Reporters uint64
	Failures  uint64
	Outcomes  uint64
	Failing   uint64        // members that have seen failures in the window
	Pushback  time.Duration // how long retries must wait, from when the row was decided
	Drift     uint64        // members that run Program and report on the service with another Policy
	Grant     float64       // retries that a first attempt may earn, sent in thousandths; 0: the usual
	Patience  time.Duration // the row restricts only members whose attempts may not take four times as long; 0: all members
	Program   uint32        // for whose replicas it is: ProgramOf their name; 0: all members
	Target    uint16        // the server that this is about, where members call different ones under this name; else 0
	Avoid     model.Phi     // share of its first attempts that should go to its siblings; see package avoid
	Fault     model.Fault   // the reason for Avoid, which a later release may add to
	Relief    model.Share   // share of its first attempts that should be drawn again; see package relief
	Mix       model.Mix     // how the first attempts of all members spread over the classes
	Back      model.Share   // share of the first attempts to hold back although Phi is 1, those of the lowest classes first
	Yield     model.Share   // share of the sheddable first attempts that give way to other zones' calls, at members that offer it
	Usually   float64       // first attempts a second that the busiest members usually want, by which one that has just begun knows that it surges; 0: unknown
	Silent    uint64        // of Failures, those that took long, mostly because there was no answer in time
	Outage    model.Outage  // the shared circuit breaker; members ignore a state that they do not know
	Spillover float64       // attempts a second that each member may send here in place of a nearer endpoint; 0: no limit

	// The results of package plan: the load that the endpoint has borne with ease, and the
	// zones in order of their names.
	Good  float64
	Zones []ZoneShare
}

// ZoneShare is a zone's part of a verdict about an endpoint.
type ZoneShare struct {
	Name   string
	Sigma  model.Share // share of the zone's failed calls that may be diverted here
	Memory float64     // first attempts per second that the zone wanted here at most lately, if it is at home here
}

// QuotaRow is the part of a report about one quota.
type QuotaRow struct {
	Name string
	quota.Report
}

// LevelRow is a steward's answer about one quota.
type LevelRow struct {
	Name string
	quota.Answer
}

// State is a steward's state for one endpoint.
type State uint8

// The states of an endpoint.
const (
	Closed  State = iota // healthy
	NotLoad              // failing, but not for load: fewer retries, phi is 1
	Dim                  // failing in a way that costs time: dimmed

	LastState State = iota - 1 // the last state that this build knows
)

func (s State) String() string {
	switch s {
	case Closed:
		return "closed"
	case NotLoad:
		return "not-load"
	case Dim:
		return "dim"
	}
	return "unknown"
}

// From returns the name of the member that wrote the message.
func (m *Message) From() string {
	switch {
	case m.Report != nil:
		return m.Report.Origin.Member
	case m.Verdicts != nil:
		return m.Verdicts.Origin.Member
	case m.Loan != nil:
		return m.Loan.Origin.Member
	}
	return ""
}

// Message is a decoded message. Kind says which one of the pointers is set. Requests for loans
// and their answers share one.
type Message struct {
	Kind     Kind
	Report   *Report
	Verdicts *Verdicts
	Loan     *Loan
}
