package failoverhttp

import (
	"context"
	"fmt"
	"io"
	"time"
)

var errStalled = fmt.Errorf("failoverhttp: the response body stalled: no data within Transport.StallTimeout: %w", context.DeadlineExceeded)

// stallGuard is a response body that is cut off if one Read gets no data for too long.
type stallGuard struct {
	io.ReadCloser
	within time.Duration      // how long a Read may take
	cut    context.CancelFunc // ends the context of the attempt
}

func (s *stallGuard) Read(p []byte) (int, error) {
	timer := time.AfterFunc(s.within, s.cut)
	n, err := s.ReadCloser.Read(p)
	stalled := !timer.Stop()
	if stalled && err != nil && err != io.EOF {
		err = errStalled
	}
	return n, err
}
