package failoverhttp

import (
	"errors"
	"fmt"

	"github.com/murmuration-go/murmuration/failover/internal/startup"
)

// Validate returns an error for each current endpoint whose URL cannot be used for HTTP, joined as
// by errors.Join. failover.New accepts such URLs, because a group may serve any protocol.
// NewTransport only logs this error; call Validate to make a program fail at start-up instead.
func (t *Transport) Validate() error {
	var faults []error
	for _, e := range startup.Endpoints(t.group) {
		faults = append(faults, t.checkEndpoint(e))
	}
	return errors.Join(faults...)
}

// checkEndpoint implements startup.Check.
func (t *Transport) checkEndpoint(e startup.Endpoint) error {
	if b := parseBase(e.URL); e.URL != "" && b.problem != "" {
		return t.urlError(e.Name, b)
	}
	return nil
}

// urlError describes why the URL of an endpoint cannot be used.
func (t *Transport) urlError(endpoint string, b *baseURL) error {
	return fmt.Errorf("failoverhttp: endpoint %q of service %q: URL %q %s", endpoint, t.group.Service(), b.shown, b.problem)
}
