// Package startup lets a transport check a group's endpoints and report problems when it is
// created, without adding to the API of package failover. That package sets the functions here.
// Their group argument is a *failover.Group.
package startup

// Endpoint has the fields of a failover.Endpoint that a transport checks.
type Endpoint struct{ Name, URL string }

// Endpoints returns the group's current endpoints. Unlike Group.Watch, it may be called from a
// function that watches the group.
var Endpoints func(group any) []Endpoint

// LogError writes a configuration error to the group's Logger, or else with package log.
var LogError func(group any, msg string, err error)
