package wire

import (
	"math"

	"github.com/murmuration-go/murmuration/internal/cluster/switchover"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// A message of KindSwitchover has no sections. Its fields follow the header in a fixed order, and a
// later release may append more. It is sent only to members whose metadata ask for it.

// AppendSwitchover appends an encoded message to dst. On error it returns dst unchanged.
func AppendSwitchover(dst []byte, m *switchover.Message) ([]byte, error) {
	c := codec{b: append(dst, byte(KindSwitchover), Version)}
	if switchoverFields(&c, m); c.err != nil {
		return dst, c.err
	}
	if n := len(c.b) - len(dst); n > MaxMessage {
		return dst, errorf(TooLarge, "%d bytes; the limit is %d", n, MaxMessage)
	}
	return c.b, nil
}

// DecodeSwitchover decodes a message of KindSwitchover. It returns false if b is anything else.
func DecodeSwitchover(b []byte) (*switchover.Message, bool) {
	if checkHeader(b) != nil || Kind(b[0]) != KindSwitchover {
		return nil, false
	}
	m, c := new(switchover.Message), codec{b: b[headerSize:], reads: true}
	if switchoverFields(&c, m); c.err != nil {
		return nil, false
	}
	return m, true
}

func switchoverFields(c *codec, m *switchover.Message) {
	upTo(c, "kind", &m.Kind, math.MaxUint8)
	c.name("member", &m.From, MaxMember)
	c.name("service", &m.Service, coord.MaxName)

	choice, r := &m.Choice, &m.Report
	c.count("epoch", &choice.Epoch)
	c.name("active endpoint", &choice.Active, coord.MaxName)
	c.text("previous endpoint", &choice.Previous, 0, coord.MaxName)
	upTo(c, "reason", &choice.Reason, math.MaxUint8)
	upTo(c, "source", &choice.By, math.MaxUint8)
	upTo(c, "relapses", &choice.Relapses, math.MaxUint8)
	c.duration("age", &m.Age, MaxSum)
	c.flags("flags", &choice.Unconfirmed, &r.Succeeded, &r.Pinned)

	c.count("failures", &r.Failures)
	c.duration("age of the last failure", &r.FailureAge, MaxSpan)
	c.duration("age of the last success", &r.SuccessAge, MaxSpan)
	n := len(r.Checks)
	if upTo(c, "checks", &n, model.MaxEndpoints); c.reads && n > 0 {
		r.Checks = make([]switchover.Check, n)
	}
	for i := range r.Checks {
		check := &r.Checks[i]
		upTo(c, "checked endpoint", &check.Endpoint, math.MaxUint32)
		c.flags("check", &check.Passing, &check.Preferred)
		c.duration("time of passing checks", &check.PassingFor, MaxSum)
	}
}
