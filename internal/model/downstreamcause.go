package model

import (
	"fmt"
	"strings"

	"github.com/murmuration-go/murmuration/inspect"
)

// MaxBlames is the maximum number of distinct cause chains in an incident record or on a page.
const MaxBlames = 4

// Because is the downstream cause that most failed responses of an endpoint report. The zero
// Because means that no response has reported a cause.
type Because struct {
	// Services is the cause chain: for example "payments", or "payments > bank" if the call from
	// payments to bank failed. It is empty if none of the endpoint's own calls failed.
	Services string `json:"services,omitempty"`
	// Named is the number of failed responses that report this chain.
	Named uint64 `json:"named"`
	// Answered is the number of failed responses that report any cause.
	Answered uint64 `json:"answered"`
}

// MostBlamed returns the cause that most failed responses report. all must be sorted by descending
// frequency.
func MostBlamed(all []inspect.Blame) (b Because) {
	for _, x := range all {
		b.Answered += x.Responses
	}
	if len(all) > 0 {
		b.Services, b.Named = strings.Join(all[0].Services, inspect.ChainSeparator), all[0].Responses
	}
	return b
}

const (
	minCauseReports   = 5  // responses that must report a cause before it is logged unprompted
	minCauseAgreement = .8 // and their minimum fraction of all responses that report a cause
)

// Certain reports whether enough responses agree on the cause for it to be reported: at least 5,
// and at least 80 % of those that report a cause.
func (b Because) Certain() bool {
	return b.Named >= minCauseReports && float64(b.Named) >= minCauseAgreement*float64(b.Answered)
}

// String describes the cause in one sentence.
func (b Because) String() string {
	switch {
	case b.Answered == 0:
		return "no failed response reports a cause"
	case b.Services == "":
		return fmt.Sprintf("%d of %d failed responses say that none of its own calls failed", b.Named, b.Answered)
	}
	return fmt.Sprintf("%d of %d failed responses say that its call to %s failed", b.Named, b.Answered, b.Services)
}
