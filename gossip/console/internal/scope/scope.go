// Package scope resolves the service and endpoint that an operator has typed to the names that
// members use.
//
// Metrics, alerts, spans and logs spell an endpoint in different ways, but members obey an override
// only if it has their exact name. The console and murmurctl therefore resolve the name before the
// override is signed. Matching loosely in each member was rejected, because members with
// different endpoints or releases could then disagree about what an override covers.
package scope

import (
	"fmt"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// Confirmed is the word in an override's list of confirmations ("over") that accepts its scope as
// typed. It cannot be mistaken for the beginning of an ID, which is hexadecimal.
const Confirmed = "name"

// maxListed is the number of known names that an error lists.
const maxListed = 10

// Scope is what one override applies to. An empty Endpoint means the whole service.
type Scope struct {
	Service  string `json:"service"`
	Endpoint string `json:"endpoint,omitempty"`
}

func (s Scope) String() string {
	return model.Scope(&inspect.Override{Service: s.Service, Endpoint: s.Endpoint})
}

// Endpoint is an endpoint that a member uses, with its other names.
type Endpoint struct {
	Service, Name string
	Entry         string // the configuration entry that discovery found it by, as in metrics; optional
	Pod           string // the name of its pod or host, as in the log; optional
}

// Resolution is the result of Resolve.
type Resolution struct {
	// Scopes has one element for each override that must be placed. If Unknown is set, it has the
	// scope as typed.
	Scopes []Scope `json:"scopes"`
	// Note explains why Scopes differs from what was typed.
	Note string `json:"note,omitempty"`
	// Unknown says which name matches nothing, and lists the known ones.
	Unknown string `json:"unknown,omitempty"`
}

// Resolve finds the scopes that typed refers to among the known endpoints. Exact names always win.
//
// Metrics report all pods of a configuration entry under one name, so a name can refer to several
// endpoints. Each of them then gets an override. If they are all endpoints of the service, one
// override for the service takes their place, because it also covers pods that this member does
// not use or that start later.
func Resolve(kind inspect.OverrideKind, typed Scope, known []Endpoint) Resolution {
	asTyped := Resolution{Scopes: []Scope{typed}}
	if typed.Service == model.AllServices {
		return asTyped
	}
	s := findService(typed, known)
	endpoints := slices.DeleteFunc(slices.Clone(known), func(e Endpoint) bool { return e.Service != s.Service })
	if len(endpoints) == 0 {
		asTyped.Unknown = fmt.Sprintf("this member calls no service %q", typed.Service)
		if len(known) > 0 {
			asTyped.Unknown += "; it calls " + list(known, func(e Endpoint) string { return e.Service })
		}
		return asTyped
	}
	found := []Endpoint{{Service: s.Service}}
	if s.Endpoint != "" {
		found = findEndpoints(s, endpoints)
	}
	var r Resolution
	for _, e := range found {
		r.Scopes = append(r.Scopes, Scope{e.Service, e.Name})
	}
	routes := kind == inspect.Drain || kind == inspect.Prefer // these need an endpoint
	switch {
	case len(found) == 0:
		asTyped.Unknown = fmt.Sprintf("this member knows no endpoint %q of %s; it knows %s",
			publicname.Of(s.Service, s.Endpoint), s.Service, list(endpoints, func(e Endpoint) string { return e.Name }))
		return asTyped
	case r.Scopes[0] == typed:
	case r.Scopes[0] == Scope{typed.Service, publicname.Of(typed.Service, typed.Endpoint)}: // Members obey both names.
	case len(found) == 1 && !matchesEntry(s, found[0]):
		r.Note = fmt.Sprintf("members know %s as %s", typed, r.Scopes[0])
	case len(found) == len(endpoints) && !routes:
		r.Scopes = []Scope{{Service: s.Service}}
		r.Note = fmt.Sprintf("%s stands for every endpoint of %s, so the override applies to the whole service", s.Endpoint, s.Service)
	default:
		r.Note = fmt.Sprintf("%s stands for %s, so each gets an override; these do not cover pods that start later or that only other members use",
			s.Endpoint, list(found, func(e Endpoint) string { return e.Name }))
	}
	return r
}

// findService cleans up the service's name. It also splits "service/endpoint", the form in errors
// and lists, if that was given as the service.
func findService(typed Scope, known []Endpoint) Scope {
	for _, name := range []string{typed.Service, trim(typed.Service)} {
		if slices.ContainsFunc(known, func(e Endpoint) bool { return e.Service == name }) {
			return Scope{name, typed.Endpoint}
		}
	}
	found := typed
	if typed.Endpoint == "" {
		longest := 0 // names of services may contain slashes
		for _, e := range known {
			if rest, ok := cutService(trim(typed.Service), e.Service); ok && len(e.Service) > longest {
				found, longest = Scope{e.Service, rest}, len(e.Service)
			}
		}
	}
	return found
}

// findEndpoints returns the endpoints that match in the most exact way in which any matches.
func findEndpoints(s Scope, endpoints []Endpoint) []Endpoint {
	names := spellings(s)
	for _, matches := range []func(e Endpoint, name string) bool{
		func(e Endpoint, name string) bool { return e.Name == name },
		func(e Endpoint, name string) bool { return e.Name == publicname.Of(s.Service, name) },
		func(e Endpoint, name string) bool {
			return strings.TrimSuffix(e.Name, "/") == strings.TrimSuffix(name, "/")
		},
		func(e Endpoint, name string) bool { return e.Entry == name || e.Pod == name },
		func(e Endpoint, name string) bool {
			return publicname.Label(s.Service, e.Name) == name || publicname.Label(s.Service, e.Entry) == name
		},
		// A span of the HTTP client has the URL of a request, while pods are named by address.
		func(e Endpoint, name string) bool { return e.Name == publicname.Label(s.Service, name) },
	} {
		for _, name := range names {
			found := slices.DeleteFunc(slices.Clone(endpoints), func(e Endpoint) bool { return !matches(e, name) })
			if len(found) > 0 {
				return found
			}
		}
	}
	return nil
}

// matchesEntry reports whether s names the configuration entry of e rather than e itself.
func matchesEntry(s Scope, e Endpoint) bool {
	return e.Entry != "" && e.Entry != e.Name && slices.ContainsFunc(spellings(s), func(name string) bool {
		return name == e.Entry || name == publicname.Label(s.Service, e.Entry)
	})
}

// spellings returns the endpoint as typed, and without the text that views put around it: quotes,
// the service in front, and the pod's name in "pod (address)". None of the results is empty.
func spellings(s Scope) []string {
	name := trim(s.Endpoint)
	all := []string{s.Endpoint, name}
	if rest, ok := cutService(name, s.Service); ok {
		name = rest
		all = append(all, name)
	}
	if _, address, ok := strings.Cut(name, " ("); ok {
		all = append(all, strings.TrimSuffix(address, ")"))
	}
	return slices.DeleteFunc(all, func(name string) bool { return name == "" })
}

// trim removes the white space, quotes and punctuation that are easily copied along with a name.
func trim(name string) string {
	return textutil.TrimVariable(strings.TrimRight(textutil.TrimSpace(name), ".,;:"))
}

// cutService returns the endpoint of "service/endpoint" or "service / endpoint".
func cutService(text, service string) (endpoint string, ok bool) {
	rest, hasService := strings.CutPrefix(text, service)
	rest, hasSlash := strings.CutPrefix(strings.TrimSpace(rest), "/")
	rest = strings.TrimSpace(rest)
	return rest, hasService && hasSlash && rest != ""
}

// list returns the distinct names of some endpoints as text.
func list(endpoints []Endpoint, nameOf func(Endpoint) string) string {
	var names []string
	for _, e := range endpoints {
		names = append(names, nameOf(e))
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if more := len(names) - maxListed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxListed], ", "), more)
	}
	return strings.Join(names, ", ")
}
