package settings

import (
	"fmt"
	"strings"
	"time"
)

// Duration is a time.Duration that is written as text with a unit, such as "250ms" or "1m30s". A
// negative Duration is written as "off".
type Duration time.Duration

func (d Duration) String() string {
	if d < 0 {
		return "off"
	}
	return time.Duration(d).String()
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. It ignores letter case and surrounding spaces.
func (d *Duration) UnmarshalText(text []byte) error {
	s := strings.ToLower(strings.TrimSpace(string(text)))
	if s == "off" {
		*d = Off
		return nil
	}
	parsed, err := time.ParseDuration(s)
	if err != nil || parsed < 0 {
		return fmt.Errorf("settings: %q is not a duration; %s", shorten(withoutSecrets(string(text))), durationHint)
	}
	*d = Duration(parsed)
	return nil
}

const durationHint = `write a number with the unit ms, s, m or h, such as "250ms" or "1.5s"`
