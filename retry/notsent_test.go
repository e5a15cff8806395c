package retry_test

import (
	"context"
	"errors"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/retry"
)

// several is a list of errors that shows them to errors.As only, as that of hashicorp/go-multierror
// does.
type several []error

func (s several) Error() string      { return errors.Join(s...).Error() }
func (s several) As(target any) bool { return errors.As(errors.Join(s...), target) }

func TestRefusalBehindAnAsMethodDoesNotEndTheCall(t *testing.T) {
	made := 0
	err := retry.Do(t.Context(), retry.Policy{MaxAttempts: 3, BaseDelay: -1}, func(context.Context) error {
		made++
		return several{errors.New("sent, and failed"), &breaker.OpenError{}}
	})
	if e, ok := errors.AsType[*retry.Error](err); !ok || e.Attempts != 3 || made != 3 {
		t.Errorf("the call ended with a %T after %d attempts, want a *retry.Error after 3", err, made)
	}
}
