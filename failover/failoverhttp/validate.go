package failoverhttp

import (
	"fmt"
	"strings"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/failover/internal/problems"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/address"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// Validate returns an error that lists the current endpoints whose URLs cannot be used for HTTP, as
// failover.Config.Validate does. failover.New accepts them, because a group may serve any protocol.
// NewTransport only logs this error; call Validate to make a program fail at start-up instead.
func (t *Transport) Validate() error {
	var faults problems.List
	for _, e := range access.To(t.group).Endpoints() {
		faults.Add(t.checkEndpoint(e))
	}
	return faults.Err()
}

// checkEndpoint implements startup.Check.
func (t *Transport) checkEndpoint(e startup.Endpoint) error {
	if e.URL == "" {
		return nil
	}
	b := parseBase(e.URL)
	if b.problem != "" {
		return t.urlError(e.Name, e.URL, b.problem)
	}
	if err := startup.CheckHost(b.hostname()); err != nil {
		return t.urlError(e.Name, e.URL, err.Error())
	}
	for _, second := range []string{";http://", ";https://", ",http://", ",https://"} {
		if strings.Contains(b.escaped, second) {
			return t.urlError(e.Name, e.URL, "is a list; give each endpoint one address")
		}
	}
	return nil
}

// urlError describes why the URL of an endpoint cannot be used.
func (t *Transport) urlError(endpoint, url, problem string) error {
	service := t.group.Service()
	return fmt.Errorf("failoverhttp: endpoint %q of service %q: URL %q %s", publicname.Of(service, endpoint), service, address.Quote(url), problem)
}
