package failovergrpc

import (
	"fmt"
	"io"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

func TestNeutralResponseIsClassifiedLikeNeutral(t *testing.T) {
	for code := codes.Canceled; code <= codes.Unauthenticated; code++ {
		if isFailure(code) {
			continue
		}
		s := status.New(code, "no")
		for _, err := range []error{s.Err(), fmt.Errorf("%w: %w", s.Err(), io.ErrUnexpectedEOF)} {
			e := &StatusError{status: s, err: err}
			got := attempts.Classify(t.Context(), neutralResponse(e), false, nil)
			want := attempts.Classify(t.Context(), breaker.Neutral(e), false, nil)
			got.Err, want.Err = nil, nil
			if got != want {
				t.Errorf("%v: got %+v, want %+v", err, got, want)
			}
		}
	}
}
