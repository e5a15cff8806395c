package inspect

import (
	"fmt"
	"strconv"
	"strings"
)

// ClassCounts counts calls by criticality class. The zero ClassCounts means that all calls were
// critical, or that there were none.
type ClassCounts struct {
	CriticalPlus  uint64 `json:"critical_plus"`
	Critical      uint64 `json:"critical"`
	SheddablePlus uint64 `json:"sheddable_plus"`
	Sheddable     uint64 `json:"sheddable"`
}

// Blame counts the failed responses that report the same cause chain, that is, the same failing
// downstream dependencies.
type Blame struct {
	// Services is the cause chain: the service that the endpoint called, then the service that that
	// one called, and so on. It is empty if none of the endpoint's own calls failed.
	Services []string `json:"services,omitempty"`
	// Responses is the number of failed responses that report this chain.
	Responses uint64 `json:"answers"`
}

// ChainSeparator separates the services of a cause chain, each of which has called the next.
const ChainSeparator = " > "

// noneOfItsCalls is printed in place of a cause chain if none of the endpoint's own calls failed.
// Stored logs contain these words.
const noneOfItsCalls = "none of its calls"

// String returns the cause chain and the number of responses. murmurctl parses this format in logs.
func (b Blame) String() string {
	name := noneOfItsCalls
	if len(b.Services) > 0 {
		all := make([]string, len(b.Services))
		for i, s := range b.Services {
			all[i] = s
			if isAmbiguous(s) {
				all[i] = strconv.Quote(s)
			}
		}
		name = strings.Join(all, ChainSeparator)
	}
	return fmt.Sprintf("%s (%d)", name, b.Responses)
}

// isAmbiguous reports whether a parser of cause chains would misread the name of a service without quotes.
func isAmbiguous(service string) bool {
	if service == "" || service == noneOfItsCalls {
		return true
	}
	return strings.ContainsAny(service, `>("`) || strings.TrimSpace(service) != service
}

// Missed counts where obeying the cluster could have done harm. A process in shadow mode diverted
// these calls to another endpoint by its own decision, and the cluster would not have.
type Missed struct {
	Sent uint64 `json:"sent"` // calls that the cluster would have sent to this endpoint
	Lost uint64 `json:"lost"` // calls that it would have refused, with no other endpoint to take them
}

// Spared counts the load that the endpoint would have been spared: attempts that a process in shadow
// mode sent although the cluster would have refused them, by their outcome.
type Spared struct {
	// OK counts the attempts that succeeded. Refusing them would have been a loss, unless it had
	// freed capacity for other calls.
	OK uint64 `json:"ok"`
	// Failed counts the attempts that failed.
	Failed uint64 `json:"failed"`
}
