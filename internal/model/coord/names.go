package coord

import (
	"errors"
	"fmt"
	"time"
	"unicode/utf8"
)

// MaxName is the longest name of a service or an endpoint, in bytes.
const MaxName = 64

// CheckName returns an error if a name is not valid for a service or an endpoint.
func CheckName(name string) error {
	err := CheckPrivateName(name)
	if err == nil || name == "" {
		return err
	}
	return fmt.Errorf("%q %w", name, err)
}

// CheckPrivateName is CheckName for a name that may have a secret, which the error must not quote.
func CheckPrivateName(name string) error {
	switch {
	case name == "":
		return errors.New("must not be empty")
	case len(name) > MaxName:
		return fmt.Errorf("is %d bytes long; the limit is %d", len(name), MaxName)
	case !utf8.ValidString(name):
		return errors.New("is not valid UTF-8")
	}
	return nil
}

// DefaultAttemptTimeout is assumed for attempts without a timeout.
const DefaultAttemptTimeout = time.Second
