package report

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/inspect"
)

// clockLayout is the layout of a time of day. Each time has its zone, which can change within a report.
const clockLayout = "15:04:05 MST"

// number writes a number with commas, as in 12,000.
func number(n uint64) string {
	s := strconv.FormatUint(n, 10)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// count formats a number with its noun. The plural is regular unless many gives it.
func count(n uint64, one string, many ...string) string {
	stem, y := strings.CutSuffix(one, "try")
	switch {
	case n == 1:
		return "1 " + one
	case len(many) > 0:
		return number(n) + " " + many[0]
	case y:
		return number(n) + " " + stem + "tries"
	}
	return number(n) + " " + one + "s"
}

// were formats a count as a subject with its verb, such as "1 call was" or "No calls were".
func were(n uint64, one string) string {
	switch n {
	case 0:
		return strings.Replace(count(0, one), "0", "No", 1) + " were"
	case 1:
		return "1 " + one + " was"
	}
	return count(n, one) + " were"
}

// countWere is like were without the noun: "1 was" or "2 were".
func countWere(n uint64) string {
	if n == 1 {
		return "1 was"
	}
	return number(n) + " were"
}

// byClass returns a sentence that breaks n calls down by criticality, omitting the class critical.
// It returns "" if all calls were critical.
func byClass(n uint64, refused string, c *inspect.ClassCounts) string {
	var parts []string
	for _, x := range []struct {
		n     uint64
		class string
	}{{c.Sheddable, "sheddable"}, {c.SheddablePlus, "sheddable-plus"}, {c.CriticalPlus, "critical-plus"}} {
		if x.n > 0 {
			parts = append(parts, countWere(x.n)+" "+x.class)
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf(" Of %s %s %s.", number(n), refused, strings.Join(parts, ", "))
}

// numberOrNone formats a number, or "none" for 0.
func numberOrNone(n uint64) string {
	if n == 0 {
		return "none"
	}
	return number(n)
}

// Capital capitalizes the first letter of s.
func Capital(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// there formats a count to follow "There", such as "was 1 incident" or "were 2 incidents".
func there(n int, one string) string {
	if n == 1 {
		return "was 1 " + one
	}
	return "were " + count(uint64(n), one)
}

// share formats part/whole as a percentage. It never rounds to 0 % or to 100 %.
func share(part, whole uint64) string {
	if whole == 0 {
		return "0 %"
	}
	return percent(float64(part) / float64(whole))
}

func percent(x float64) string {
	switch p := x * 100; {
	case p > 0 && p < .1:
		return "under 0.1 %"
	case p > 99 && p < 100:
		return "over 99 %"
	case p > 0 && p < 9.95:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", p), ".0") + " %"
	default:
		return fmt.Sprintf("%.0f %%", p)
	}
}
