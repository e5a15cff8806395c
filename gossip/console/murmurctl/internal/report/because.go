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

// named says whose call failed, as failed answers of the service have said.
func (x *Incident) named() string {
	answers, sum := map[string]uint64{}, uint64(0)
	for i := range x.Records {
		for _, b := range x.Records[i].Because {
			answers[textutil.Printable(causechain.Told(b.Services))] += b.Answers
			sum += b.Answers
		}
	}
	if sum == 0 {
		return ""
	}
	all := slices.SortedFunc(maps.Keys(answers), func(a, b string) int { return cmp.Or(cmp.Compare(answers[b], answers[a]), cmp.Compare(a, b)) })
	var told []string
	for _, what := range all[:min(len(all), 3)] {
		told = append(told, fmt.Sprintf("%s said that %s", number(answers[what]), cmp.Or(what, "none of its own calls failed")))
	}
	return fmt.Sprintf("Of %s that say whose call failed, %s.", count(sum, "failed response"), strings.Join(told, ", and "))
}
