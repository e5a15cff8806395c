package healthcheck

import "github.com/murmuration-go/murmuration/internal/model/quorum"

// Key identifies an endpoint among the members. It is a hash of its name and address.
type Key uint64

// KeyOf returns the Key of an endpoint. The hash is part of the wire format.
func KeyOf(name, address string) Key {
	return Key(quorum.Mix(quorum.Hash(name)) ^ quorum.Hash(address))
}

// Status is what a checker has found. The numbers are part of the wire format.
type Status uint8

// The statuses. A number from a later release counts as Unknown.
const (
	Unknown Status = iota // there have not been two equal results yet
	Passing
	Failing
)

// Report lists the endpoints that a member checks for the fleet.
type Report struct {
	From, Service string
	Rows          []Row
}

// Row is a checker's status of one endpoint.
type Row struct {
	Endpoint Key
	Status   Status
}
