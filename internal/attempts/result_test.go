package attempts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
)

type incomparableError []string

func (incomparableError) Error() string { return "incomparable" }

func TestWrappingKeepsClassification(t *testing.T) {
	errs := []error{errors.New("down"), incomparableError{}, context.Canceled, context.DeadlineExceeded, &net.DNSError{}}
	for _, err := range append(errs, brokenErrors...) {
		for _, expired := range []bool{false, true} {
			got := Classify(t.Context(), err, expired, nil)
			want := Classify(t.Context(), fmt.Errorf("wrapped: %w", err), expired, nil)
			got.Err, want.Err = nil, nil
			if got != want {
				t.Errorf("%v is classified as %+v, but as %+v when wrapped", err, got, want)
			}
		}
	}
}
