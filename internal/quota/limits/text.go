package limits

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// String describes the whole state in one line.
func (s State) String() string {
	var b strings.Builder
	if s.Name != "" {
		b.WriteString(s.Name + ": ")
	}
	b.WriteString(s.Share())
	if s.Others > 0 {
		fmt.Fprintf(&b, "; other clients of the account use %s", formatRate(s.Others))
	}
	if s.Paused > 0 {
		fmt.Fprintf(&b, "; the provider accepts no calls for %s", inspect.FormatDuration(s.Paused))
	}
	if s.Needed() > s.Rate && s.Rate > 0 {
		fmt.Fprintf(&b, "; total demand is %s", formatRate(s.Needed()))
	}
	fmt.Fprintf(&b, "; used so far %s, rejected by the provider %s, waited %s, not sent %s",
		formatNumber(s.Sums.Used), formatNumber(s.Sums.Refused), formatNumber(s.Sums.Waited), formatNumber(s.Sums.Denied))
	return b.String()
}

// Share describes how much of the limit this process uses, and who decides that.
func (s State) Share() string {
	switch {
	case s.Rate == 0:
		return "the limit is not known yet; this process uses " + s.unit(s.Wanted)
	case s.Level >= s.Wanted:
		if s.Wanted == 0 {
			return fmt.Sprintf("the limit is %s; this process uses nothing at the moment%s", s.limit(), s.decided())
		}
		return fmt.Sprintf("the limit is %s; this process uses %s, which covers its demand%s", s.limit(), s.unit(s.Wanted), s.decided())
	}
	return fmt.Sprintf("%s, and wants %s", s.Part(), s.unit(s.Wanted))
}

// Part describes how much of the limit this process may use, and who decides that.
func (s State) Part() string {
	if s.Rate == 0 {
		return "the limit is not known yet"
	}
	return fmt.Sprintf("the limit is %s; this process may use %s%s", s.limit(), s.unit(min(s.Level, 3*s.Rate)), s.decided())
}

func (s State) decided() string {
	switch {
	case s.Live+s.Missing <= 1:
		return ""
	case s.By == ByAggregators:
		return fmt.Sprintf(" (allocated by the aggregators of %d members)", s.Live)
	}
	return fmt.Sprintf(" (an equal share among %d members, %s)", s.Live+s.Missing, s.whyEqualShare())
}

// whyEqualShare explains why the member has no allocation.
func (s State) whyEqualShare() string {
	switch {
	case s.Live < 2, s.Outage == NoneResponds:
		return "because no aggregators respond"
	case s.Outage == OneResponds:
		return "because only one aggregator responds"
	}
	return "until its next allocation"
}

// limit formats the limit with the provider's own period.
func (s State) limit() string {
	if s.Limit.Per > 0 && s.Rate > .9*Rate(s.Limit) && s.Rate < 1.1*Rate(s.Limit) {
		for _, p := range periods {
			if s.Limit.Per == p.is {
				return formatNumber(s.Limit.Count) + " " + p.name
			}
		}
		return fmt.Sprintf("%s in %v", formatNumber(s.Limit.Count), s.Limit.Per)
	}
	return s.unit(s.Rate)
}

var periods = [...]struct {
	name string
	is   time.Duration
}{{"per second", time.Second}, {"per minute", time.Minute}, {"per hour", time.Hour}, {"per day", 24 * time.Hour}}

func (s State) unit(n float64) string {
	if s.Limit.Held() {
		return formatNumber(n) + " concurrent calls"
	}
	return formatRate(n)
}

// formatRate formats a rate per second, minute or hour, so that it is not a small fraction.
func formatRate(rate float64) string {
	switch {
	case rate == 0 || rate >= 1:
		return formatNumber(rate) + " per second"
	case rate*60 >= 1:
		return formatNumber(rate*60) + " per minute"
	}
	return formatNumber(rate*3600) + " per hour"
}

// formatNumber formats a number with three significant digits or, if it is larger, as an integer.
func formatNumber(n float64) string {
	if n >= 100 {
		return strconv.FormatFloat(n, 'f', 0, 64)
	}
	return strconv.FormatFloat(n, 'g', 3, 64)
}
