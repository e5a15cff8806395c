package report

import (
	"fmt"
	"strconv"
	"strings"
	"time"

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

// figure and span format the value of a Field, which is empty for zero.
func figure(n uint64) string      { return when(n > 0, number(n)) }
func span(d time.Duration) string { return when(d > 0, inspect.FormatDuration(d)) }

func when(known bool, text string) string {
	if known {
		return text
	}
	return ""
}

// count formats a number with its noun.
func count(n uint64, one string) string {
	if n == 1 {
		return "1 " + one
	}
	if stem, ok := strings.CutSuffix(one, "try"); ok {
		return number(n) + " " + stem + "tries"
	}
	return number(n) + " " + one + "s"
}

// byClass lists the counts of all criticality classes but critical.
func byClass(c *inspect.ClassCounts) string {
	var parts []string
	for _, x := range []struct {
		n     uint64
		class string
	}{{c.Sheddable, "sheddable"}, {c.SheddablePlus, "sheddable-plus"}, {c.CriticalPlus, "critical-plus"}} {
		if x.n > 0 {
			parts = append(parts, number(x.n)+" "+x.class)
		}
	}
	return strings.Join(parts, ", ")
}

// percent formats a fraction. It never rounds to 0 % or to 100 %.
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
