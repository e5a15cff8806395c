package wire

import "fmt"

// ErrorKind says what is wrong with a message. The kinds run from 0 to NumErrorKinds-1, so an
// array can count them.
type ErrorKind uint8

// The kinds of error.
const (
	Truncated    ErrorKind = iota // the message ends in the middle of a field or section
	TooLarge                      // larger than MaxMessage
	Future                        // of a later version of the format
	UnknownKind                   // of a kind that this build does not know
	NonCanonical                  // readable, but not written in the only allowed form
	BadName                       // a name that is empty, too long or not UTF-8
	BadValue                      // a number outside its limits
	TooManyRows                   // more than MaxRows
	Trailing                      // zero padding after the last section
	Missing                       // without an origin, or with a service without rows
)

// NumErrorKinds is the number of error kinds.
const NumErrorKinds = int(Missing) + 1

var kindNames = [NumErrorKinds]string{
	"truncated", "too-large", "future", "unknown-kind", "non-canonical",
	"bad-name", "bad-value", "too-many-rows", "trailing", "missing",
}

// String returns the kind's name, which is suitable as a metric attribute.
func (k ErrorKind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return "unknown"
}

// Error is the error type of this package. Detail is a human-readable description of what is wrong
// and where. It never quotes the message.
type Error struct {
	Kind   ErrorKind
	Detail string
}

func (e *Error) Error() string { return "wire: " + e.Kind.String() + ": " + e.Detail }

func errorf(kind ErrorKind, format string, args ...any) *Error {
	return &Error{Kind: kind, Detail: fmt.Sprintf(format, args...)}
}

// in adds the number of the row to an error.
func (e *Error) in(row int) *Error {
	return &Error{Kind: e.Kind, Detail: fmt.Sprintf("row %d: %s", row, e.Detail)}
}
