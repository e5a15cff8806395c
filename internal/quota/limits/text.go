package limits

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// String tells all of it in a few sentences.
func (s State) String() string {
	var b strings.Builder
	if s.Name != "" {
		b.WriteString(s.Name + ": ")
	}
	b.WriteString(s.Share())
	if s.Others > 0 {
		fmt.Fprintf(&b, "; strangers on the account use %s", amount(s.Others))
	}
	if s.Paused > 0 {
		fmt.Fprintf(&b, "; the vendor wants no calls for %s", clock.Span(s.Paused))
	}
	if s.Needed() > s.Rate && s.Rate > 0 {
		fmt.Fprintf(&b, "; all together want %s", amount(s.Needed()))
	}
	fmt.Fprintf(&b, "; used so far %s, refused by the vendor %s, waited %s, not sent %s",
		figure(s.Sums.Used), figure(s.Sums.Refused), figure(s.Sums.Waited), figure(s.Sums.Denied))
	return b.String()
}

// Share says how much of the limit this process uses, and who decides that.
func (s State) Share() string {
	switch {
	case s.Rate == 0:
		return "the limit is not known yet; this process uses " + s.unit(s.Wanted)
	case s.Level >= s.Wanted:
		if s.Wanted == 0 {
			return fmt.Sprintf("of %s this process uses nothing at the moment%s", s.limit(), s.decided())
		}
		return fmt.Sprintf("of %s this process uses %s, which is all it wants%s", s.limit(), s.unit(s.Wanted), s.decided())
	}
	return fmt.Sprintf("%s, and wants %s", s.Part(), s.unit(s.Wanted))
}

// Part says how much of the limit this process may use, and who decides that.
func (s State) Part() string {
	if s.Rate == 0 {
		return "the limit is not known yet"
	}
	return fmt.Sprintf("of %s this process may use %s%s", s.limit(), s.unit(min(s.Level, 3*s.Rate)), s.decided())
}

func (s State) decided() string {
	switch {
	case s.Live+s.Missing <= 1:
		return ""
	case s.By == ByStewards:
		return fmt.Sprintf(" (decided by the stewards of %d members)", s.Live)
	}
	return fmt.Sprintf(" (its part among %d members, since it hears no stewards)", s.Live+s.Missing)
}

// limit writes the limit as the vendor does.
func (s State) limit() string {
	if s.Limit.Per > 0 && s.Rate > .9*Rate(s.Limit) && s.Rate < 1.1*Rate(s.Limit) {
		for _, p := range periods {
			if s.Limit.Per == p.is {
				return figure(s.Limit.Count) + " " + p.name
			}
		}
		return fmt.Sprintf("%s in %v", figure(s.Limit.Count), s.Limit.Per)
	}
	return s.unit(s.Rate)
}

var periods = [...]struct {
	name string
	is   time.Duration
}{{"a second", time.Second}, {"a minute", time.Minute}, {"an hour", time.Hour}, {"a day", 24 * time.Hour}}

func (s State) unit(n float64) string {
	if s.Limit.Held() {
		return figure(n) + " at the same time"
	}
	return amount(n)
}

// amount writes a rate by the second, minute or hour, so that it is not a small fraction.
func amount(rate float64) string {
	switch {
	case rate == 0 || rate >= 1:
		return figure(rate) + " a second"
	case rate*60 >= 1:
		return figure(rate*60) + " a minute"
	}
	return figure(rate*3600) + " an hour"
}

// figure writes a number with three digits or, if it is larger, without a fraction.
func figure(n float64) string {
	if n >= 100 {
		return strconv.FormatFloat(n, 'f', 0, 64)
	}
	return strconv.FormatFloat(n, 'g', 3, 64)
}
