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
	switchoverFields(&c, m)
	if c.err != nil {
		return dst, c.err
	}
	if n := len(c.b) - len(dst); n > MaxMessage {
		if len(m.Hosts) > 0 {
			short := *m
			short.Hosts = nil
			return AppendSwitchover(dst, &short)
		}
		if len(m.Logins) > 0 {
			short := *m
			short.Logins = nil
			return AppendSwitchover(dst, &short)
		}
		if len(m.Entries) > 0 { // see switchover.MaxEntries
			short := *m
			short.Entries = nil
			return AppendSwitchover(dst, &short)
		}
		return dst, errorf(TooLarge, "%d bytes; the limit is %d", n, MaxMessage)
	}
	return c.b, nil
}

// DecodeSwitchover decodes a message of KindSwitchover. It returns false if b is anything else.
func DecodeSwitchover(b []byte) (*switchover.Message, bool) {
	if checkHeader(b) != nil || Kind(b[0]) != KindSwitchover {
		return nil, false
	}
	m := new(switchover.Message)
	c := codec{b: b[headerSize:], reads: true}
	switchoverFields(&c, m)
	if c.err != nil {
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
	upTo(c, "checks", &n, model.MaxEndpoints)
	if c.reads && n > 0 {
		r.Checks = make([]switchover.Check, n)
	}
	for i := range r.Checks {
		check := &r.Checks[i]
		upTo(c, "checked endpoint", &check.Endpoint, math.MaxUint32)
		c.flags("check", &check.Passing, &check.Preferred)
		c.duration("time of passing checks", &check.PassingFor, MaxSum)
	}
	hasServerFields := len(m.Entries) > 0
	if c.reads {
		hasServerFields = len(c.b) > 0
	}
	if hasServerFields {
		serverFields(c, m)
	}
}

// serverFields are the fields about servers, which a long Reply omits. A message has all or none of them.
func serverFields(c *codec, m *switchover.Message) {
	entryIDs(c, "entries", &m.Entries, model.MaxEndpoints)
	if len(m.Entries) == 0 {
		c.fail(BadValue, "the list of entries is empty")
	}
	choice := &m.Choice
	upTo(c, "program", &m.Program, math.MaxUint32)
	c.count("revision", &choice.Revision)
	upTo(c, "active server", &choice.Server, math.MaxUint32)
	upTo(c, "previous server", &choice.PreviousServer, math.MaxUint32)
	c.count("backers", &choice.Backers)
	entryID(c, "origin", &choice.Origin)
	entryIDs(c, "deposed entries", &choice.Deposed, switchover.MaxDeposed)
	c.count("failed calls", &m.Report.Calls)
	for i := range m.Report.Checks {
		check := &m.Report.Checks[i]
		upTo(c, "checked server", &check.Server, math.MaxUint32)
		c.count("failed checks", &check.Failures)
		c.flags("failing check", &check.Persistent, &check.Served)
	}
	hostFields(c, m)
	loginFields(c, m)
}

// hostFields are the next optional fields: a host for each entry and the aliases,
// or neither.
func hostFields(c *codec, m *switchover.Message) {
	n := len(m.Hosts)
	if c.reads && len(c.b) == 0 {
		return
	}
	if !c.reads && n == 0 && len(m.Logins) == 0 {
		return
	}
	upTo(c, "hosts", &n, model.MaxEndpoints)
	if n == 0 {
		return // The message has later fields, but no hosts.
	}
	if n != len(m.Entries) {
		c.fail(BadValue, "%d hosts for %d entries", n, len(m.Entries))
		return
	}
	if c.reads {
		m.Hosts = make([]uint32, n)
	}
	for i := range m.Hosts {
		upTo(c, "host", &m.Hosts[i], math.MaxUint32)
	}
	n = len(m.Aliases)
	upTo(c, "aliases", &n, model.MaxEndpoints)
	if c.reads && n > 0 {
		m.Aliases = make([]switchover.Alias, n)
	}
	for i := range m.Aliases {
		upTo(c, "aliased server", &m.Aliases[i].Server, math.MaxUint32)
		upTo(c, "aliased host", &m.Aliases[i].Host, math.MaxUint32)
	}
}

// loginFields are the last optional fields.
func loginFields(c *codec, m *switchover.Message) {
	n := len(m.Logins)
	if c.reads && len(c.b) == 0 {
		return
	}
	if !c.reads && n == 0 {
		return
	}
	upTo(c, "logins", &n, 2*model.MaxEndpoints)
	if c.reads && n > 0 {
		m.Logins = make([]switchover.Login, n)
	}
	for i := range m.Logins {
		upTo(c, "address with a login", &m.Logins[i].Address, math.MaxUint32)
		upTo(c, "server of a login", &m.Logins[i].Server, math.MaxUint32)
	}
}

func entryID(c *codec, what string, id *switchover.ID) {
	upTo(c, what, &id.Name, math.MaxUint32)
	upTo(c, what, &id.Server, math.MaxUint32)
}

func entryIDs(c *codec, what string, ids *[]switchover.ID, limit uint64) {
	n := len(*ids)
	upTo(c, what, &n, limit)
	if c.reads && n > 0 {
		*ids = make([]switchover.ID, n)
	}
	for i := range *ids {
		entryID(c, what, &(*ids)[i])
	}
}
