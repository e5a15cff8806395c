package retryhttp

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
)

// setWaited sets the header Waited.
func setWaited(ctx context.Context, h http.Header) {
	if d := attempts.Of(ctx).Request().WaitedFor(); d > 0 {
		h.Set(Waited, strconv.FormatInt(d.Milliseconds(), 10))
	}
}

// ReadWaited returns how long the server has waited for its downstream dependencies, according to
// the headers of a response. It returns 0 if the header is missing.
func ReadWaited(h http.Header) time.Duration {
	d, _ := httpheader.ReadTime(h[Waited])
	return d
}
