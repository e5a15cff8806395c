package culprit

import (
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
)

// maxNamed is how many names of a list a sentence has.
const maxNamed = 5

// sentence returns RootCause.Says.
func sentence(c *model.RootCause) string {
	lookAt := c.LookAt
	if c.Addr != "" {
		lookAt += " (" + c.Addr + ")"
	}
	if c.Kind == model.CulpritDependency {
		lookAt = "the log of " + lookAt
	}
	return textutil.Printable(fault(c) + effect(c) + "; " + support(c) + ": look at " + lookAt)
}

// fault says what fails, how, and since when.
func fault(c *model.RootCause) string {
	since := " since " + c.Since.Format("15:04:05 MST")
	state := "failing"
	if c.Cause != "" {
		state = model.Phrase(c.Cause)
	}
	switch c.Kind {
	case model.CulpritEndpoint:
		return "endpoint " + c.Endpoint + " of " + c.Service + " has been " + state + since
	case model.CulpritDependency:
		return c.Service + " has been " + state + " because of a downstream dependency" + since
	case model.CulpritNetworkPath:
		return replica(c) + " has been unable to reach " + c.Service + since + ", although other replicas reach it"
	case model.CulpritFlood:
		if c.Member == "" {
			return strings.TrimSuffix("several replicas of "+c.Program, " of ") + " have been flooding " + c.Service + " with several times their usual traffic" + since
		}
		return replica(c) + " has been flooding " + c.Service + " with several times its usual traffic" + since
	case model.CulpritService:
	}
	return c.Service + " has been " + state + since
}

func replica(c *model.RootCause) string {
	if c.Program == "" {
		return "a replica"
	}
	return "a replica of " + c.Program
}

// effect says which programs are affected, and through which services.
func effect(c *model.RootCause) string {
	switch {
	case len(c.Affected) == 0:
		return "; calls go elsewhere and succeed"
	case len(c.Through) == 0:
		return "; that affects " + list(c.Affected)
	}
	return "; that affects " + list(c.Affected) + ", through " + list(c.Through)
}

// support says how many members report it.
func support(c *model.RootCause) string {
	switch {
	case c.Members == 1:
		return "only one member says so"
	case c.Unconfirmed:
		return strconv.Itoa(c.Members) + " members say so, but only one from its own calls"
	}
	return strconv.Itoa(c.Members) + " members say so"
}

func list(names []string) string {
	switch n := len(names); {
	case n == 1:
		return names[0]
	case n > maxNamed:
		return strings.Join(names[:maxNamed], ", ") + " and others"
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}
