package model

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Override is an operator's instruction to all members about a service or one of its endpoints. It
// must not be modified once it is in force.
type Override struct {
	ID       string       `json:"id"`                 // 32 hexadecimal digits
	Version  uint64       `json:"version"`            // the highest version of an ID applies
	Kind     OverrideKind `json:"kind"`               // what the override does
	Service  string       `json:"service"`            // the service that it applies to
	Endpoint string       `json:"endpoint,omitempty"` // the endpoint; "" for the whole service
	Author   string       `json:"author"`             // who issued it; named in the errors of refused calls
	Reason   string       `json:"reason"`             // the author's explanation
	Issued   time.Time    `json:"issued"`             // when it was issued
	Expires  time.Time    `json:"expires"`            // when it ends, at most a day after Issued
	Revoked  bool         `json:"revoked,omitempty"`  // it was ended before it expired
	Key      string       `json:"key,omitempty"`      // hash prefix of the signing key, set by the receiving member
}

// String returns the override's kind, author, expiry and reason.
func (o *Override) String() string {
	author := strings.Trim(strconv.Quote(o.Author), `"`) // escapes unprintable characters
	return fmt.Sprintf("%s by %s until %s: %q", o.Kind, author, o.Expires.UTC().Format(time.RFC3339), o.Reason)
}

// DescribeOverride describes an override and how long it has been in force in this process or, if
// it is revoked, how long ago it ended.
func DescribeOverride(o *Override, age time.Duration) string {
	if o.Revoked {
		return fmt.Sprintf("%v; that ended %s ago, and traffic is restored gradually", o, clock.Format(age))
	}
	return fmt.Sprintf("%v; in force here for %s", o, clock.Format(age))
}

// MaxOverrideLife is the longest time for which an override can be in force.
const MaxOverrideLife = 24 * time.Hour

// Revocation returns a new version of o that ends it before it expires. The result must be signed.
// Members keep it for as long as any version of o could be in force.
func (o Override) Revocation(author, reason string, now time.Time) Override {
	if o.Version < math.MaxUint64 {
		o.Version++
	}
	o.Author = author
	o.Reason = reason
	o.Revoked = true
	o.Issued, o.Expires = now, now.Add(MaxOverrideLife)
	return o
}
