package inspect

import (
	"fmt"
	"strings"
	"time"
)

// FormatDuration formats a duration with little precision, such as "250 ms" or "2 min 28 s". It shows seconds
// up to an hour.
func FormatDuration(d time.Duration) string {
	switch {
	case d > 0 && d < time.Millisecond:
		return "under 1 ms"
	case d < 995*time.Millisecond:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 9950*time.Millisecond:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", d.Seconds()), ".0") + " s"
	case d < 2*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d.Round(time.Second) < time.Hour:
		seconds := int(d.Round(time.Second).Seconds())
		return strings.TrimSuffix(fmt.Sprintf("%d min %d s", seconds/60, seconds%60), " 0 s")
	}
	minutes := int64(d.Round(time.Minute).Minutes())
	return strings.TrimSuffix(fmt.Sprintf("%d h %d min", minutes/60, minutes%60), " 0 min")
}

// named returns the value from 0 to last that has the given name, or other if there is none.
// That makes the JSON of later releases readable.
func named[T interface {
	~uint8
	fmt.Stringer
}](name []byte, last, other T) T {
	for v := T(0); v <= last; v++ {
		if v.String() == string(name) {
			return v
		}
	}
	return other
}
