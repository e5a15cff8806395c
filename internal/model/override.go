package model

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Override is an operator's order about a service or one of its endpoints. It must not be
// changed once it is in force.
type Override struct {
	ID       string       `json:"id"`                 // 32 hexadecimal digits
	Version  uint64       `json:"version"`            // the highest of an ID counts
	Kind     OverrideKind `json:"kind"`               // what is ordered
	Service  string       `json:"service"`            // that it is about
	Endpoint string       `json:"endpoint,omitempty"` // "": all of the service
	Author   string       `json:"author"`             // who orders it; refusals name them
	Reason   string       `json:"reason"`             // for those who wonder
	Issued   time.Time    `json:"issued"`             // when it was ordered
	Expires  time.Time    `json:"expires"`            // when it ends, a day later at most
	Revoked  bool         `json:"revoked,omitempty"`  // it is not in force any more
	Key      string       `json:"key,omitempty"`      // which key signed it: the beginning of its hash, told by who took it
}

func (o *Override) String() string {
	author := strings.Trim(strconv.Quote(o.Author), `"`) // what cannot be seen is escaped
	return fmt.Sprintf("%s by %s until %s: %q", o.Kind, author, o.Expires.UTC().Format(time.RFC3339), o.Reason)
}

// Ordered says what an order is, and how long it has been in force here or, if it is revoked, how long ago it ended.
func Ordered(o *Override, age time.Duration) string {
	if o.Revoked {
		return fmt.Sprintf("%v; that ended %s ago, and the load comes back step by step", o, clock.Format(age))
	}
	return fmt.Sprintf("%v; in force here for %s", o, clock.Format(age))
}

// MaxOverrideLife is the longest time for which an override can be in force.
const MaxOverrideLife = 24 * time.Hour

// Revocation returns an order that ends o before it expires. The result must be signed. Members
// keep it for as long as any version of o could be in force.
func (o Override) Revocation(author, reason string, now time.Time) Override {
	if o.Version < math.MaxUint64 {
		o.Version++
	}
	o.Author, o.Reason, o.Revoked = author, reason, true
	o.Issued, o.Expires = now, now.Add(MaxOverrideLife)
	return o
}
