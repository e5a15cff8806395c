// Package causechain is the word by which a failed answer says whose call failed.
//
// A server whose call to payments has failed says "payments". If payments has answered that its own call to ledger
// had failed, the server says "payments ledger". Several calls are separated by commas, and a server says "*" if no call
// of its own failed. It says nothing if it does not know.
//
// The package is pure.
package causechain

import (
	"net/url"
	"strconv"
	"strings"

	"unicode/utf8"
)

// Own is what a server says if no call of its own failed.
const Own = "*"

const (
	mostCalls = 2   // named in an answer
	mostTiers = 4   // in a row
	longest   = 200 // bytes of an answer's word
)

// Cause is a call to a service that has failed. Below is what the answer said, or "".
type Cause struct{ Service, Below string }

// Say returns the word for an answer that failed after these calls had, or "" if there is nothing to say.
func Say(calls []Cause) string {
	var said []string
	size := 0
	for _, c := range calls {
		if !isName(c.Service) {
			continue
		}
		own := url.QueryEscape(c.Service)
		for below := range strings.SplitSeq(c.Below, ", ") {
			path := own
			if below != Own && below != "" {
				tiers := strings.Fields(below)
				path += " " + strings.Join(tiers[:min(len(tiers), mostTiers-1)], " ")
			}
			if size+len(path) > longest {
				path = own // the nearest one matters most
			}
			if len(said) == mostCalls || size+len(path) > longest {
				return strings.Join(said, ", ")
			}
			said = append(said, path)
			size += len(path) + len(", ")
		}
	}
	return strings.Join(said, ", ")
}

// Read returns the word that the header fields or trailers of a failed answer have, in the form in which Say returns it.
// It returns "" if there is none, or if it is none that Say could have returned.
func Read(values []string) string {
	if len(values) != 1 || len(values[0]) > longest {
		return ""
	}
	word := values[0]
	if word == Own {
		return word
	}
	var calls int
	for call := range strings.SplitSeq(word, ", ") {
		tiers := 0
		for name := range strings.SplitSeq(call, " ") {
			raw, err := url.QueryUnescape(name)
			if tiers++; err != nil || !isName(raw) || url.QueryEscape(raw) != name || tiers > mostTiers {
				return ""
			}
		}
		if calls++; calls > mostCalls {
			return ""
		}
	}
	return word
}

// isName reports whether a name may stand in a log, a page or a terminal as it is.
func isName(name string) bool {
	return name != "" && utf8.ValidString(name) && !strings.ContainsFunc(name, func(r rune) bool { return !strconv.IsPrint(r) })
}

// Services returns the services that a word names: the one that the server called, then the one that that called, and so
// on. Of two calls it is the first. It returns nil if the word names none.
func Services(word string) []string {
	if word == "" || word == Own {
		return nil
	}
	first, _, _ := strings.Cut(word, ", ")
	return names(first)
}

func names(call string) (all []string) {
	for name := range strings.SplitSeq(call, " ") {
		raw, _ := url.QueryUnescape(name) // Read has checked it
		all = append(all, raw)
	}
	return all
}

// Sentence returns the part of a sentence that says what a word means, such as "its call to payments failed". It returns
// "" if the word names no service.
func Sentence(word string) string {
	if word == "" || word == Own {
		return ""
	}
	first, second, two := strings.Cut(word, ", ")
	s := Told(names(first))
	if two {
		s += ", and " + Told(names(second))
	}
	return s
}

// Told is Sentence for a single call, with the services that Services returns.
func Told(services []string) string {
	if len(services) == 0 {
		return ""
	}
	return "its call to " + Path(services, " failed", "that")
}

// Look ends a sentence about a service with why it is in trouble, and where to look: at the last of the services for which it fails.
func Look(services []string) string {
	return ", because its calls to " + Path(services, " fail", "those") + ": look at " + services[len(services)-1]
}

// Path says that calls to the first service do something because those of each one to the next do, as in "payments fail, and those
// of payments to ledger fail".
func Path(services []string, does, calls string) string {
	s := services[0] + does
	for i, name := range services[1:] {
		s += ", and " + calls + " of " + services[i] + " to " + name + does
	}
	return s
}
