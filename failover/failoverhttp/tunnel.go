package failoverhttp

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// This file finds the status with which a forward proxy has refused a CONNECT. net/http reports only
// the reason phrase, and the hook that sees the status cannot be set on the program's own transport.

// tunnelError is a refused CONNECT, with the text that net/http would have given it.
type tunnelError struct {
	status int
	reason string
}

func (e *tunnelError) Error() string { return e.reason }

// reportTunnelStatus makes a copy of the base return a *tunnelError for a refused CONNECT.
func reportTunnelStatus(t *http.Transport) {
	hook := t.OnProxyConnectResponse
	t.OnProxyConnectResponse = func(ctx context.Context, proxy *url.URL, req *http.Request, resp *http.Response) (err error) {
		if hook != nil {
			err = hook(ctx, proxy, req, resp)
		}
		if err != nil || resp.StatusCode == http.StatusOK {
			return err
		}
		_, reason, _ := strings.Cut(resp.Status, " ")
		return &tunnelError{resp.StatusCode, cmp.Or(reason, resp.Status)}
	}
}

// tunnelStatus returns the status of the refused CONNECT that err reports, or 0. If err may be a
// reason phrase of the proxy's own, it switches to a copy of the base, so that the next attempt can
// tell.
func (a *attempt) tunnelStatus(err error) int {
	if _, asked, got := a.trace.seen(); !asked || got {
		return 0 // The attempt was not connecting.
	}
	if attempts.NoConnection(err) || attempts.Broke(err) {
		return 0
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	if e, ok := err.(*tunnelError); ok {
		return e.status
	}
	reason := err.Error()
	for status := http.StatusMultipleChoices; status <= http.StatusNetworkAuthenticationRequired; status++ {
		if reason != "" && strings.EqualFold(reason, http.StatusText(status)) {
			return status
		}
	}
	if a.pools.canCopy() && a.pools.httpTransport.Proxy != nil {
		a.pools.commit(a.endpoint, a.pools.renew(a.endpoint, a.pools.base))
	}
	return 0
}
