// Package startup lets a transport check a group's endpoints before it uses them.
package startup

// Endpoint has the fields of a failover.Endpoint that a transport checks.
type Endpoint struct{ Name, URL, Host string }

// Check returns an error if a transport cannot use an endpoint.
type Check func(Endpoint) error
