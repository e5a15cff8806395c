package model

import (
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

// SameCulprit reports whether two culprits are the same, even if different chains lead there.
func SameCulprit(c, other *inspect.Culprit) bool {
	return c.Kind == other.Kind && c.Endpoint == other.Endpoint && c.Dependency() == other.Dependency()
}

// CulpritClause returns the end of a summary about the given service that points to the culprit. It is empty
// if the summary names the culprit anyway.
func CulpritClause(service string, c *inspect.Culprit) string {
	switch c.Kind {
	case inspect.CulpritDependency:
		if len(c.Chain) == 0 {
			return ", because of a downstream dependency"
		}
		return "; the calls of " + service + " to " + causechain.Path(c.Chain, " fail", "those") + ": look at " + c.Dependency()
	case inspect.CulpritNetworkPath:
		return "; other replicas reach " + service + ", so check the network path of this one"
	case inspect.CulpritFlood:
		return "; this replica has a traffic spike, and sends several times its usual traffic"
	case inspect.CulpritService, inspect.CulpritEndpoint, inspect.CulpritQuota:
	}
	return ""
}

// QuotaClause returns the end of a summary that names a quota as a cause.
func QuotaClause(quota string) string {
	return "; the quota " + quota + " has rejected or delayed calls"
}
