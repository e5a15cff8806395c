package wire

import (
	"math"

	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// A message of KindHealthChecks has no sections. Its fields follow the header in a fixed order, and
// a later release may append more. It is sent only to members whose metadata ask for it. The limits
// of its fields keep it below MaxMessage.

// AppendHealthChecks appends an encoded report to dst. On error it returns dst unchanged.
func AppendHealthChecks(dst []byte, r *healthcheck.Report) ([]byte, error) {
	c := codec{b: append(dst, byte(KindHealthChecks), Version)}
	healthCheckFields(&c, r)
	if c.err != nil {
		return dst, c.err
	}
	return c.b, nil
}

// DecodeHealthChecks decodes a message of KindHealthChecks. It returns false if b is anything else.
func DecodeHealthChecks(b []byte) (*healthcheck.Report, bool) {
	if checkHeader(b) != nil || Kind(b[0]) != KindHealthChecks {
		return nil, false
	}
	r := new(healthcheck.Report)
	c := codec{b: b[headerSize:], reads: true}
	healthCheckFields(&c, r)
	if c.err != nil {
		return nil, false
	}
	return r, true
}

func healthCheckFields(c *codec, r *healthcheck.Report) {
	c.name("member", &r.From, MaxMember)
	c.name("service", &r.Service, coord.MaxName)
	n := len(r.Rows)
	upTo(c, "endpoints", &n, model.MaxEndpoints)
	if c.reads && n > 0 {
		r.Rows = make([]healthcheck.Row, n)
	}
	for i := range r.Rows {
		upTo(c, "endpoint", &r.Rows[i].Endpoint, math.MaxUint64)
		upTo(c, "status", &r.Rows[i].Status, math.MaxUint8)
	}
}
