package records

import (
	"slices"

	"github.com/murmuration-go/murmuration/inspect"
)

// maxChain bounds the services in the cause chain of a culprit. It is several times what members record.
const maxChain = 16

// validCulprit reports whether the fields of a culprit fit its kind. A kind that a later release has
// added may use any of them.
func validCulprit(c *inspect.Culprit) bool {
	if len(c.Chain) > maxChain || slices.Contains(c.Chain, "") {
		return false
	}
	switch c.Kind {
	case inspect.CulpritDependency:
		return c.Endpoint == ""
	case inspect.CulpritEndpoint:
		return c.Endpoint != "" && len(c.Chain) == 0
	case "", inspect.CulpritService, inspect.CulpritNetworkPath, inspect.CulpritFlood, inspect.CulpritQuota:
		return c.Endpoint == "" && len(c.Chain) == 0
	}
	return true
}
