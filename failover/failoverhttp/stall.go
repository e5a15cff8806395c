package failoverhttp

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/retry"
)

// stallGuard is a response body that is cut off if one Read gets no data for too long.
type stallGuard struct {
	io.ReadCloser
	within  time.Duration      // how long a Read may take
	cut     context.CancelFunc // ends the context of the attempt
	stalled atomic.Bool
}

// guardAgainstStall applies StallTimeout to the body of resp. It returns nil if there is nothing to guard.
func (t *Transport) guardAgainstStall(resp *http.Response, cut context.CancelFunc) *stallGuard {
	if t.StallTimeout <= 0 || resp.Body == http.NoBody || resp.StatusCode == http.StatusSwitchingProtocols {
		return nil
	}
	s := &stallGuard{ReadCloser: resp.Body, within: t.StallTimeout, cut: cut}
	resp.Body = s
	return s
}

func (s *stallGuard) hasStalled() bool { return s != nil && s.stalled.Load() }

// stallError returns the error of an attempt whose response has stalled before the caller got it.
func (a *attempt) stallError() error {
	a.missedResponse.Store(true)
	a.errorKind.Store(errorRewritten)
	err := attempts.Mark{Stalled: true, SameServer: a.byKey}.On(retry.ErrStalled)
	if !a.idempotent || !a.rewindable(true) {
		return retry.Permanent(err)
	}
	a.watchCancel()
	return err
}

func (s *stallGuard) Read(p []byte) (n int, err error) {
	stalled := attempts.CutIfStalled(s.within, s.cut, func() { n, err = s.ReadCloser.Read(p) })
	if stalled && err != nil && err != io.EOF {
		s.stalled.Store(true)
		err = retry.ErrStalled
	}
	return n, err
}
