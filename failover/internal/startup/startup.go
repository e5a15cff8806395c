// Package startup lets a transport check a group's endpoints and report problems when it is
// created, without adding to the API of package failover. That package sets the functions here.
// Their group argument is a *failover.Group.
package startup

// Endpoint has the fields of a failover.Endpoint that a transport checks.
type Endpoint struct{ Name, URL, Host string }

// Endpoints returns the group's current endpoints. Unlike Group.Watch, it may be called from a
// function that watches the group.
var Endpoints func(group any) []Endpoint

// SetCheck makes Group.Reconfigure reject endpoints for which check returns an error. It replaces the
// check of an earlier transport, because HTTP transports are never closed and would accumulate.
var SetCheck func(group any, check Check)

// Check returns an error if a transport cannot use an endpoint.
type Check func(Endpoint) error

// LogError writes a configuration error to the group's Logger, or else with package log.
var LogError func(group any, msg string, err error)

// LogWarning is LogError for a setup that works, but perhaps not as the program intends.
var LogWarning func(group any, msg string, err error)
