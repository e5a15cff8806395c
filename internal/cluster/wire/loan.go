package wire

import (
	"cmp"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// MaxLoan is the largest amount of a loan: one token.
const MaxLoan = model.TokenUnit

// Loan is a member's request to borrow a retry token, or the response. Only earlier releases lend
// tokens; current ones use the message to carry an Echo.
type Loan struct {
	Origin  Origin
	Service string
	// Nonce is random for each request, and the response repeats it. An unsolicited loan is not
	// credited.
	Nonce uint64
	// Amount is the amount lent in units of model.TokenUnit, 0 to MaxLoan. Requests do not have
	// one.
	Amount uint64
}

// AppendLoan appends to dst a loan request, which has no Amount, or a response, depending on kind.
// On error (BadName or BadValue) it returns dst unchanged.
func AppendLoan(dst []byte, kind Kind, l *Loan) ([]byte, error) {
	var e Encoder
	var c codec
	e.begin(kind, 0, l.Origin)
	l.fields(&c, kind)
	if err := cmp.Or(e.err, c.err); err != nil {
		return dst, err
	}
	e.close()
	return appendSection(append(dst, e.msg...), tagLoan, c.b), nil
}

func (l *Loan) fields(c *codec, kind Kind) {
	c.name("service", &l.Service, coord.MaxName)
	c.number("nonce", &l.Nonce)
	if kind == KindLoan {
		upTo(c, "amount", &l.Amount, MaxLoan)
	}
}

// readLoan reads a loan request or response. echo is the payload of the echo section, as a subslice
// of b, or nil if there is none.
func (e *envelope) readLoan(kind Kind, b []byte, l *Loan) (echo []byte, err *Error) {
	err = e.message(b, func(tag uint64, repeated bool, payload []byte) (bool, *Error) {
		switch {
		case tag == tagEcho:
			echo = payload
			return false, nil
		case tag != tagLoan:
			return false, nil
		case repeated:
			return true, errorf(NonCanonical, "two loans")
		}
		c := codec{b: payload, reads: true}
		l.fields(&c, kind)
		e.skipped = e.skipped || len(c.b) > 0
		return true, c.err
	})
	l.Origin = e.origin
	if err == nil && l.Service == "" {
		err = errorf(Missing, "loan")
	}
	return echo, err
}
