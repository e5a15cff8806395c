package coord

import (
	"fmt"
	"time"
	"unicode/utf8"
)

// MaxName is the longest name of a service or an endpoint, in bytes.
const MaxName = 64

// CheckName returns an error if a name is not valid for a service or an endpoint.
func CheckName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("must not be empty")
	case len(name) > MaxName:
		return fmt.Errorf("%q is %d bytes long; the limit is %d", name, len(name), MaxName)
	case !utf8.ValidString(name):
		return fmt.Errorf("%q is not valid UTF-8", name)
	}
	return nil
}

// DefaultAttemptTimeout is assumed for attempts without a timeout.
const DefaultAttemptTimeout = time.Second
