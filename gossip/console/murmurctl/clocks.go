package main

import (
	"fmt"
	"net/http"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
)

// ahead returns how far a clock is ahead that has told its time in the header Date, which has only whole seconds. It returns
// 0 if that is no more than they and the way of the answer may account for, or if there is no such header.
func ahead(date string, now time.Time) time.Duration {
	const vague = 3 * time.Second
	told, err := http.ParseTime(date)
	if err != nil {
		return 0
	}
	if d := told.Add(time.Second / 2).Sub(now).Round(time.Second); d.Abs() > vague {
		return d
	}
	return 0
}

// now returns the time by the console's clock, which says when overrides end there.
func (r *remote) now() time.Time { return time.Now().Add(r.ahead) }

// clocks says that this host's clock and the console's are apart, or returns "".
func (r *remote) clocks() string {
	if r.ahead.Abs() <= clockMost {
		return ""
	}
	way := "behind"
	if r.ahead < 0 {
		way = "ahead of"
	}
	return fmt.Sprintf("this host's clock is %v %s that of the console's host", r.ahead.Abs(), way)
}

// inTime returns an error if a new override would be over by the console's clock, or not begun. The console's member would refuse
// it, but one of an earlier release would hand it to others, who may then obey what was said to be refused.
func (r *remote) inTime(o *gossip.Override) error {
	if now := r.now(); r.ahead == 0 || now.Before(o.Expires) && !o.Issued.After(now.Add(override.Skew)) {
		return nil
	}
	return fmt.Errorf("not placed: this host's clock and that of the console's host are %v apart; synchronize them, for example with NTP, or use the console of another member", r.ahead.Abs())
}
