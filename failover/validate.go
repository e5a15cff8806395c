package failover

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/failover/internal/dnslookup"
	"github.com/murmuration-go/murmuration/failover/internal/problems"
	"github.com/murmuration-go/murmuration/internal/base/address"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// This file checks a configuration and its endpoints.

// ConfigError describes one problem in a Config.
type ConfigError struct {
	Field   string // name of the field
	Problem string // what is wrong with the field, and which values are allowed
}

func (e *ConfigError) Error() string { return "failover: " + e.Field + " " + e.Problem }

// Validate checks the configuration. The error wraps up to 1,000 problems, as errors.Join does.
// Its text lists the first 20, and gives the total.
func (c Config) Validate() error {
	var zone error
	if n := len(c.Zone); n > coord.MaxName {
		zone = &ConfigError{Field: "Zone", Problem: fmt.Sprintf("is %d bytes long; the limit is %d", n, coord.MaxName)}
	}
	var subset error
	if c.Subset > MaxEndpoints {
		subset = &ConfigError{Field: "Subset", Problem: fmt.Sprintf("is %d; the limit is %d", c.Subset, MaxEndpoints)}
	}
	var quotas error
	if i := slices.Index(c.Quotas, nil); i >= 0 {
		quotas = &ConfigError{Field: fmt.Sprintf("Quotas[%d]", i), Problem: "is nil; make it with quota.New"}
	}
	return problems.Join(
		c.checkEndpoints(c.Endpoints),
		zone,
		subset,
		quotas,
		c.checkRoutes(""), // The service's name is unknown here; validateFor checks with the real one.
		c.checkQueue(),
		c.checkActivePassive(),
		c.HealthCheck.validate(),
		c.Retry.Validate(),
		c.budget("service").Validate(),
		c.breaker("service").Validate(),
	)
}

// validateFor is Validate with the checks that need the name of the service.
func (c *Config) validateFor(service string) error {
	err := c.Validate()
	if bad := coord.CheckName(service); bad != nil {
		err = problems.Join(&ConfigError{Field: "service", Problem: bad.Error()}, err)
	} else if err == nil {
		err = c.checkRoutes(service)
	}
	return err
}

// checkEndpoints checks the endpoints given to New or Update.
func (c Config) checkEndpoints(list []Endpoint) error {
	var count error
	if n := len(list); n == 0 || n > MaxEndpoints {
		count = &ConfigError{"Endpoints", fmt.Sprintf("has %d entries; it needs 1 to %d, even if Discover or a DNS name finds more", n, MaxEndpoints)}
	}
	return problems.Join(count, checkEach(list, c.Discover == nil))
}

// checkEach checks each endpoint in a list. allowDNS says whether entries may stand for DNS names.
func checkEach(list []Endpoint, allowDNS bool) error {
	var faults problems.List
	seen := map[string]int{}
	for i, e := range list {
		name, err := e.check(i, allowDNS)
		if j, dup := seen[name]; dup && name != "" {
			faults.Add(duplicateNameError(i, j, name))
		}
		faults.Add(err)
		seen[name] = i
	}
	return faults.Err()
}

func duplicateNameError(i, j int, name string) error {
	return &ConfigError{fmt.Sprintf("Endpoints[%d].Name", i), fmt.Sprintf("%q is also the name of Endpoints[%d]; names must differ (the URL is the name if none is set)", address.Quote(name), j)}
}

// check checks the endpoint at index i of a list, and returns its name.
func (e Endpoint) check(i int, allowDNS bool) (string, error) {
	var faults problems.List
	bad := func(field, format string, args ...any) {
		faults.Add(&ConfigError{fmt.Sprintf("Endpoints[%d].%s", i, field), fmt.Sprintf(format, args...)})
	}
	if dnslookup.IsName(e.URL) {
		n, err := dnslookup.Parse(e.URL)
		switch {
		case !allowDNS:
			bad("URL", "%q is looked up in DNS only if Discover is not set; with Discover, give URLs without dns+ or dnssrv+", address.Quote(e.URL))
			return "", faults.Err()
		case err != nil:
			bad("URL", "%q %v", address.Quote(e.URL), err)
			return "", faults.Err()
		}
		e = e.unresolvedEndpoint(n)
	}
	name := e.name()
	switch err := coord.CheckPrivateName(name); {
	case e.Name == "" && e.URL == "":
		bad("Name", "is empty, and so is URL; an endpoint needs at least one of them")
	case e.Name == "" && hasPassword(e.URL):
		bad("Name", "is empty, and the URL, which would be the name, seems to contain a password; remove that or set a Name, since names are sent to other members")
	case e.Name == "" && err != nil:
		bad("Name", "must be set, since the URL cannot be used as the name: %q %v", address.Quote(name), err)
	case err != nil:
		bad("Name", "%q %v", address.Public(name), err)
	}
	if err := checkURL(e.URL); err != nil {
		bad("URL", "%q: %v", address.Quote(e.URL), err)
	}
	if err := checkHost(e); err != nil {
		bad("Host", "%q %v", address.Quote(e.Host), err)
	}
	if len(e.Zone) > coord.MaxName {
		bad("Zone", "is %d bytes long; the limit is %d", len(e.Zone), coord.MaxName)
	}
	if e.Priority < 0 {
		bad("Priority", "is %d; it cannot be negative (within a zone, the lowest number is tried first)", e.Priority)
	}
	if !finiteNonNegative(e.Weight) {
		bad("Weight", "is %v; it must be finite and not negative (0 means 1)", e.Weight)
	}
	if !finiteNonNegative(e.Capacity) {
		bad("Capacity", "is %v; it must be finite and not negative (0 means unknown)", e.Capacity)
	}
	return name, faults.Err()
}

func finiteNonNegative(f float64) bool { return f >= 0 && !math.IsInf(f, 1) }

// hasPassword reports whether the URL s has a colon between its scheme and its first @. It must
// not recognize more, because that would reject configurations which earlier releases accept.
func hasPassword(s string) bool {
	_, rest, _ := strings.Cut(s, "://")
	user, _, ok := strings.Cut(rest, "@")
	if !ok {
		return false
	}
	_, password, ok := strings.Cut(user, ":")
	return ok && password != address.Mask // A redacted URL reveals nothing.
}

func checkHost(e Endpoint) error {
	switch {
	case e.Host != "" && e.URL == "":
		return errors.New("needs a URL with the address of the endpoint")
	case strings.ContainsFunc(e.Host, func(r rune) bool { return r <= ' ' || r >= 0x7f || strings.ContainsRune("/?#@", r) }):
		return errors.New("must be host or host:port, without a scheme or a path, and with letters beyond ASCII written as in DNS (xn--)")
	}
	return nil
}

// checkExpanded keeps a reload from replacing working endpoints with a template that was not
// expanded. It applies to every protocol. A group that runs with variables already is exempt,
// because the function given to Do may expand them. For the same reason New cannot check this.
func (d *directory) checkExpanded(list []Endpoint) error {
	if slices.ContainsFunc(d.endpoints(), func(e Endpoint) bool { return hasVariable(e.URL) || hasVariable(e.Host) }) {
		return nil
	}
	var faults problems.List
	for i, e := range list {
		for _, f := range []struct{ name, value string }{{"URL", e.URL}, {"Host", e.Host}} {
			if hasVariable(f.value) {
				faults.Add(&ConfigError{fmt.Sprintf("Endpoints[%d].%s", i, f.name), fmt.Sprintf("%q has a variable that was not expanded", address.Quote(f.value))})
			}
		}
	}
	return faults.Err()
}

// hasVariable reports whether an address has ${NAME}, $(NAME) or {{NAME}} after any password, or a
// host that begins with $. Elsewhere a dollar sign is common, as in /odata/$batch.
func hasVariable(text string) bool {
	text = text[strings.LastIndexByte(text, '@')+1:]
	for _, marks := range [][2]string{{"${", "}"}, {"$(", ")"}, {"{{", "}}"}} {
		if _, rest, _ := strings.Cut(text, marks[0]); strings.Contains(rest, marks[1]) {
			return true
		}
	}
	if _, rest, ok := strings.Cut(text, "://"); ok {
		text = strings.TrimPrefix(rest, "/") // as in dns:///host
	}
	return strings.HasPrefix(text, "$")
}
