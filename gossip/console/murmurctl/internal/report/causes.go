package report

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

// causeParagraph lists the downstream dependencies that failed responses named as their cause.
func (x *Incident) causeParagraph() string {
	responses := map[string]uint64{}
	sum := uint64(0)
	for i := range x.Records {
		for _, b := range x.Records[i].Because {
			responses[textutil.Printable(causechain.Clause(b.Services))] += b.Responses
			sum += b.Responses
		}
	}
	if sum == 0 {
		return ""
	}
	all := slices.SortedFunc(maps.Keys(responses), func(a, b string) int { return cmp.Or(cmp.Compare(responses[b], responses[a]), cmp.Compare(a, b)) })
	var parts []string
	for _, what := range all[:min(len(all), 3)] {
		parts = append(parts, fmt.Sprintf("%s said that %s", number(responses[what]), cmp.Or(what, "none of its own calls failed")))
	}
	return fmt.Sprintf("Of %s that say whose call failed, %s.", count(sum, "failed response"), strings.Join(parts, ", and "))
}
