package model

import (
	"fmt"
	"strconv"
	"strings"
)

// MaxBlames is how many different things a record or a page tells that failed answers have said.
const MaxBlames = 4

// Blame counts failed answers that say the same about whose call failed.
type Blame struct {
	Services []string `json:"services,omitempty"` // the one that the endpoint called, then the one that that called; none: no call of the endpoint's own failed
	Answers  uint64   `json:"answers"`
}

// Calls stands between services of which each has called the next one.
const Calls = " > "

// NoneOfItsCalls stands in place of a name if no call of the endpoint's own failed.
const NoneOfItsCalls = "none of its calls"

// String says who is named, and by how many answers. murmurctl reads that in logs.
func (b Blame) String() string {
	name := NoneOfItsCalls
	if len(b.Services) > 0 {
		all := make([]string, len(b.Services))
		for i, s := range b.Services {
			if all[i] = s; s == "" || s == NoneOfItsCalls || strings.ContainsAny(s, `>("`) || strings.TrimSpace(s) != s {
				all[i] = strconv.Quote(s)
			}
		}
		name = strings.Join(all, Calls)
	}
	return fmt.Sprintf("%s (%d)", name, b.Answers)
}

// Because says what most failed answers of an endpoint name. The zero Because says that no answer has said anything.
type Because struct {
	Services string `json:"services,omitempty"` // "payments", or "payments > ledger" if that one's call to ledger has failed; "": no call of the endpoint's own failed
	Named    uint64 `json:"named"`              // failed answers that say so
	Answered uint64 `json:"answered"`           // failed answers that say anything about that
}

// Most returns what most failed answers name. all are the most frequent first.
func Most(all []Blame) (b Because) {
	for _, x := range all {
		b.Answered += x.Answers
	}
	if len(all) > 0 {
		b.Services, b.Named = strings.Join(all[0].Services, Calls), all[0].Answers
	}
	return b
}

const (
	fewest = 5 // answers that must say the same before people are told without asking
	agreed = .8
)

// Certain reports whether so many answers agree that people should know.
func (b Because) Certain() bool {
	return b.Named >= fewest && float64(b.Named) >= agreed*float64(b.Answered)
}

func (b Because) String() string {
	switch {
	case b.Answered == 0:
		return "no failed answer says whose call failed"
	case b.Services == "":
		return fmt.Sprintf("%d of %d failed answers say that none of its own calls failed", b.Named, b.Answered)
	}
	return fmt.Sprintf("%d of %d failed answers say that its call to %s failed", b.Named, b.Answered, b.Services)
}
