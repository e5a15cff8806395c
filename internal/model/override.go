package model

import (
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// DescribeOverride describes an override and how long it has been in force in this process or, if
// it is revoked, how long ago it ended.
func DescribeOverride(o *inspect.Override, age time.Duration) string {
	if o.Revoked {
		return fmt.Sprintf("%v; that ended %s ago, and traffic is restored gradually", o, inspect.FormatDuration(age))
	}
	return fmt.Sprintf("%v; in force here for %s", o, inspect.FormatDuration(age))
}
