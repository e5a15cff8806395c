package main

import (
	"fmt"
	"net/http"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
)

// formatTime returns a time in the local zone, with the name of that zone.
func formatTime(t time.Time) string { return t.Local().Format(time.DateTime + " MST") }

// clockOffset returns how far a server's clock is ahead of now, according to its Date header. It
// returns 0 if the header is missing, or if its one-second resolution and the network delay could
// explain the difference.
func clockOffset(date string, now time.Time) time.Duration {
	const tolerance = 3 * time.Second
	serverTime, err := http.ParseTime(date)
	if err != nil {
		return 0
	}
	if d := serverTime.Add(time.Second / 2).Sub(now).Round(time.Second); d.Abs() > tolerance {
		return d
	}
	return 0
}

// now returns the time by the console's clock, which determines when overrides expire there.
func (r *remote) now() time.Time { return time.Now().Add(r.ahead) }

// clockSkewWarning returns a warning if this host's clock and the console's differ by more than
// maxClockSkew, and otherwise "".
func (r *remote) clockSkewWarning() string {
	if r.ahead.Abs() <= maxClockSkew {
		return ""
	}
	direction := "behind"
	if r.ahead < 0 {
		direction = "ahead of"
	}
	return fmt.Sprintf("this host's clock is %v %s that of the console's host", r.ahead.Abs(), direction)
}

// checkValidity returns an error if, by the console's clock, a new override has already expired or
// was issued in the future. The console's member would reject it too, but its error would not name
// the clocks as the cause.
func (r *remote) checkValidity(o *gossip.Override) error {
	if now := r.now(); r.ahead == 0 || now.Before(o.Expires) && !o.Issued.After(now.Add(override.Skew)) {
		return nil
	}
	return fmt.Errorf("not placed: this host's clock and that of the console's host are %v apart; synchronize them, for example with NTP, or use the console of another member", r.ahead.Abs())
}
