package wire

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Echo is a message that tests the path to another member, or the answer to one. Both can be made
// as large as a message may be, and the answer also tells the policies and the clock of the member that
// wrote it.
//
// It travels as a request for a loan, and as the answer to one, for a service that nobody uses, with
// a section for the rest. A member of the first release skips that section and answers that it has
// nothing to lend. So it is known that the message has arrived there, and nothing more.
type Echo struct {
	Answer bool
	Member string    // that wrote it
	Nonce  uint64    // an answer repeats that of the question
	Clock  time.Time // of the member, in milliseconds

	// Connect asks, in a question, for a connection to the member that asks. The answer then says how
	// that went.
	Connect Connect

	// To makes such a question one about the path to another member, by name: for a connection and, if
	// that succeeds, a probe by UDP. The answer says NoConnect if its writer does not know that member.
	To string

	// Policies are those for the services of the member from number First on, in the order of their
	// names, as many as there was room for. It has Total services. A question says only First.
	First, Total int
	Policies     []PolicyOf

	// FirstRelease says that the answer has no such section.
	FirstRelease bool
}

// Connect is about a connection to the member that has sent an Echo, or to the one that Echo.To names.
type Connect uint8

// The values of Connect.
const (
	NoConnect     Connect = iota
	ConnectWanted         // in a question
	ConnectDone           // in an answer
	ConnectFailed         // in an answer: it has failed
	ProbeFailed           // in an answer: it has succeeded, but the member named by Echo.To does not answer by UDP
)

// PolicyOf holds the hashes of a member's policy for a service.
type PolicyOf struct {
	Service string
	coord.PolicyHashes
}

// maxServices is the largest number of services in an Echo.
const maxServices = 1 << 12

// echoService is the name of the service in the request for a loan.
const echoService = "(a test of the path)"

// AppendEcho appends an encoded Echo of size bytes. It leaves out the last policies if they do not
// fit. Without any, an Echo needs 50 bytes and those of the names, and has them even if size is less.
func AppendEcho(dst []byte, e *Echo, size int) ([]byte, error) {
	kind, start := KindAsk, len(dst)
	if e.Answer {
		kind = KindLoan
	}
	b, err := AppendLoan(dst, kind, &Loan{Origin: Origin{Member: e.Member}, Service: echoService, Nonce: e.Nonce})
	if err != nil {
		return dst, err
	}
	room := size - (len(b) - start) - 1 - uvarintLen(uint64(size)) // without the tag and the length of the section
	var c codec
	e.fields(&c)
	for i := range e.Policies {
		before := len(c.b)
		if e.Policies[i].fields(&c); len(c.b) > room {
			c.b = c.b[:before]
			break
		}
	}
	if c.err != nil {
		return dst, c.err
	}
	if pad := room - len(c.b); pad > 0 {
		c.b = append(c.b, make([]byte, pad)...)
	}
	return appendSection(b, tagEcho, c.b), nil
}

func (e *Echo) fields(c *codec) {
	clock := uint64(max(e.Clock.UnixMilli(), 0))
	if upTo(c, "clock", &clock, maxUnixTime*1000); c.reads {
		e.Clock = time.UnixMilli(int64(clock))
	}
	upTo(c, "connect", &e.Connect, math.MaxUint8)
	c.text("to", &e.To, 0, MaxMember)
	upTo(c, "first", &e.First, maxServices)
	upTo(c, "total", &e.Total, maxServices)
}

func (p *PolicyOf) fields(c *codec) {
	c.name("service", &p.Service, coord.MaxName)
	for _, hash := range []*uint32{&p.All, &p.Group, &p.Budget, &p.Breakers} {
		upTo(c, "policy", hash, math.MaxUint32)
	}
}

// DecodeEcho decodes an Echo. It returns false if b is anything else.
func DecodeEcho(b []byte) (e Echo, ok bool) {
	if checkHeader(b) != nil || Kind(b[0]) != KindAsk && Kind(b[0]) != KindLoan {
		return Echo{}, false
	}
	var l Loan
	echo, err := new(envelope).readLoan(Kind(b[0]), b[headerSize:], &l)
	if err != nil || l.Service != echoService {
		return Echo{}, false
	}
	e = Echo{Answer: Kind(b[0]) == KindLoan, Member: l.Origin.Member, Nonce: l.Nonce, FirstRelease: echo == nil}
	if !e.FirstRelease && e.read(echo) != nil {
		return Echo{}, false
	}
	return e, true
}

func (e *Echo) read(payload []byte) *Error {
	c := codec{b: payload, reads: true}
	e.fields(&c)
	for c.err == nil && len(c.b) > 0 && c.b[0] > 0 { // no name is empty: what follows a zero is padding
		var p PolicyOf
		p.fields(&c)
		e.Policies = append(e.Policies, p)
	}
	return c.err
}
