package attempts

import (
	"context"
	"net"
	"slices"
)

// traits is a set of the types and methods that occur in an error or in those that it wraps. One pass
// finds them all, which spares Classify each search that could find nothing.
type traits uint16

const (
	hasRetryMark traits = 1 << iota
	hasMark
	hasNeutral
	hasNotSent
	hasPushback
	hasTimeout
	hasGateway
	hasSentinel // one of sentinels, or a method Is
	hasNetError // a *net.OpError or a *net.DNSError

	allTraits = ^traits(0)
)

// sentinels are the errors that Classify looks for by their identity.
var sentinels = append([]error{context.Canceled}, brokenErrors...)

func (t traits) has(trait traits) bool { return t&trait != 0 }

// traitsOf may find a trait that a search does not, but never the reverse.
func traitsOf(err error) (t traits) {
	for err != nil {
		switch e := err.(type) {
		case *retryMarkError:
			t |= hasRetryMark | hasPushback
			err = e.err
		case *markedError:
			t |= hasMark
			err = e.error
		case *neutralError:
			t |= hasNeutral
			if e.plain {
				return t
			}
			err = e.err
		case interface{ As(any) bool }, interface{ Unwrap() []error }:
			return allTraits
		case interface{ Unwrap() error }:
			t |= ownTraits(err)
			err = e.Unwrap()
		default:
			return t | ownTraits(err)
		}
	}
	return t
}

// ownTraits returns the traits of an error that is no mark, without those of the errors that it wraps.
func ownTraits(err error) (t traits) {
	switch err.(type) {
	case *net.OpError, *net.DNSError:
		t |= hasNetError | hasTimeout
	case interface{ Is(error) bool }: // It may match any error, also context.DeadlineExceeded.
		t |= hasSentinel | hasTimeout
	case interface{ Timeout() bool }:
		t |= hasTimeout
	}
	if slices.Contains(sentinels, err) {
		t |= hasSentinel
	}
	if _, ok := err.(interface{ NotSent() bool }); ok {
		t |= hasNotSent
	}
	if _, ok := err.(pushback); ok {
		t |= hasPushback
	}
	if _, ok := err.(gatewayError); ok {
		t |= hasGateway
	}
	return t
}
