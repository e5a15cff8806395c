// Package causechain encodes and parses cause chains: the header value with which a failed response
// names the downstream dependencies that caused the failure.
//
// A server whose call to payments failed sends "payments". If payments in turn reported that its
// call to bank failed, the server sends "payments bank". The chains of several calls are separated
// by commas. A server sends "*" if none of its own calls failed, and nothing if it does not know.
//
// All functions are pure.
package causechain

import (
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// Own is the value that a server sends if none of its own calls failed.
const Own = "*"

const (
	maxCalls = 2   // failed calls that one value may name
	maxHops  = 4   // services in the chain of one call
	maxBytes = 200 // length of a value
)

// Cause is a failed call to a service. Downstream is the cause chain in its response, or "".
type Cause struct{ Service, Downstream string }

// Encode returns the header value for a response that failed after the given calls had failed. It
// returns "" if there is no call to name.
func Encode(calls []Cause) string {
	var chains []string
	size := 0
	for _, c := range calls {
		if !isName(c.Service) {
			continue
		}
		own := url.QueryEscape(c.Service)
		for downstream := range strings.SplitSeq(c.Downstream, ", ") {
			path := own
			if downstream != Own && downstream != "" {
				hops := strings.Fields(downstream)
				path += " " + strings.Join(hops[:min(len(hops), maxHops-1)], " ")
			}
			if size+len(path) > maxBytes {
				path = own // the direct dependency matters most
			}
			if len(chains) == maxCalls || size+len(path) > maxBytes {
				return strings.Join(chains, ", ")
			}
			chains = append(chains, path)
			size += len(path) + len(", ")
		}
	}
	return strings.Join(chains, ", ")
}

// Of returns the encoded chain of services that have called each other in the given order.
func Of(services []string) (value string) {
	for _, name := range slices.Backward(services) {
		value = Encode([]Cause{{Service: name, Downstream: value}})
	}
	return value
}

// Read validates the header or trailer values of a failed response and returns the cause chain, as
// Encode writes it. A proxy may have split or joined the values at their commas. Read returns "" if
// there is no chain, or if the values have any other content.
func Read(values []string) string {
	var calls []string
	for call := range textutil.Elements(values) {
		if len(calls) == maxCalls || len(call) > maxBytes {
			return ""
		}
		calls = append(calls, call)
	}
	if len(calls) == 1 && calls[0] == Own {
		return Own
	}
	for _, call := range calls {
		if !isChain(call) {
			return ""
		}
	}
	value := strings.Join(calls, ", ")
	if len(value) > maxBytes {
		return ""
	}
	return value
}

// isChain reports whether a text is the encoded chain of one call.
func isChain(call string) bool {
	if strings.Count(call, " ") >= maxHops {
		return false
	}
	for name := range strings.SplitSeq(call, " ") {
		raw, err := url.QueryUnescape(name)
		if err != nil || !isName(raw) || url.QueryEscape(raw) != name {
			return false
		}
	}
	return true
}

// isName reports whether a name is safe to print unescaped in a log, a page or a terminal.
func isName(name string) bool {
	return name != "" && utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) })
}

// Services returns the services in a cause chain, starting with the server's direct dependency. If
// the value names two calls, it returns the chain of the first. It returns nil if the value names
// no service.
func Services(value string) []string {
	if value == "" || value == Own {
		return nil
	}
	first, _, _ := strings.Cut(value, ", ")
	return names(first)
}

func names(call string) (all []string) {
	for name := range strings.SplitSeq(call, " ") {
		raw, _ := url.QueryUnescape(name) // Read has validated it
		all = append(all, raw)
	}
	return all
}

// Sentence describes a cause chain in a clause such as "its call to payments failed". It returns ""
// if the value names no service.
func Sentence(value string) string {
	if value == "" || value == Own {
		return ""
	}
	first, second, two := strings.Cut(value, ", ")
	s := Clause(names(first))
	if two {
		s += ", and " + Clause(names(second))
	}
	return s
}

// Clause is like Sentence for a single call, given the result of Services.
func Clause(services []string) string {
	if len(services) == 0 {
		return ""
	}
	return "its call to " + Path(services, " failed", "that")
}

// Hint returns the end of a sentence about a failing service. It gives the cause chain, and points
// to the last service in it as the one to investigate.
func Hint(services []string) string {
	return ", because its calls to " + Path(services, " fail", "those") + ": look at " + services[len(services)-1]
}

// Path describes each hop of a chain, as in "payments fail, and those of payments to bank fail".
// verb follows each service, and pronoun stands for the calls.
func Path(services []string, verb, pronoun string) string {
	s := services[0] + verb
	for i, name := range services[1:] {
		s += ", and " + pronoun + " of " + services[i] + " to " + name + verb
	}
	return s
}
