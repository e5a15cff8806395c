package attempts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/url"
	"syscall"
	"testing"
	"time"
)

type gatewayTimeoutError struct{ error }

func (gatewayTimeoutError) GatewayTimeout() bool { return true }

type pausingError struct{ error }

func (pausingError) Pushback() time.Duration { return time.Minute }

// isOnlyError and asOnlyError show another error through a method, without wrapping it.
type (
	isOnlyError struct{ error }
	asOnlyError struct{ error }
)

func (e isOnlyError) Is(target error) bool { return errors.Is(e.error, target) }
func (e asOnlyError) As(target any) bool   { return errors.As(e.error, target) }

// drawError returns a random tree of errors with the given depth.
func drawError(random *rand.Rand, depth int) error {
	if depth == 0 {
		leaves := []error{errors.New("plain"), io.EOF, context.DeadlineExceeded, context.Canceled, syscall.ECONNRESET, &net.DNSError{}}
		return leaves[random.IntN(len(leaves))]
	}
	err := drawError(random, depth-1)
	wrapped := []error{
		Permanent(err), After(err, time.Second), After(err, -1), Neutral(err),
		Mark{Unreached: true}.On(err), Mark{NoFault: true}.On(err),
		&UnsentError{err}, &innerRejectionError{err}, gatewayTimeoutError{err}, pausingError{err}, isOnlyError{err}, asOnlyError{err},
		&net.OpError{Op: "dial", Err: err}, &url.Error{Err: err}, fmt.Errorf("wrapped: %w", err), errors.Join(drawError(random, 0), err),
	}
	return wrapped[random.IntN(len(wrapped))]
}

func TestTraitsSkipOnlySearchesThatFindNothing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for range 5000 {
		err := drawError(random, random.IntN(5))
		var got, want Result
		got.inspect(err, traitsOf(err))
		want.inspect(err, allTraits)
		if got != want {
			t.Fatalf("%#v: got %+v, want %+v", err, got, want)
		}
		_, found := Pushback(err)
		if _, exists := errors.AsType[pushback](err); found != exists {
			t.Fatalf("%#v: Pushback returns %v, want %v", err, found, exists)
		}
	}
}
