package textutil

import (
	"iter"
	"strings"
)

// Elements returns the elements in the values of an HTTP header or a gRPC metadata key. A proxy may
// join repeated fields with commas (RFC 9110, section 5.3), so each value is read as a list. White
// space around an element and empty elements are left out. Quoted strings are not recognized.
func Elements(values []string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, rest := range values {
			for rest != "" {
				var element string
				element, rest, _ = strings.Cut(rest, ",")
				element = trimSpace(element)
				if element != "" && !yield(element) {
					return
				}
			}
		}
	}
}

// trimSpace removes the spaces and tabs around s. It is faster than strings.Trim, which builds a
// set from its cutset in each call.
func trimSpace(s string) string {
	for s != "" && isSpace(s[0]) {
		s = s[1:]
	}
	for s != "" && isSpace(s[len(s)-1]) {
		s = s[:len(s)-1]
	}
	return s
}

func isSpace(b byte) bool { return b == ' ' || b == '\t' }

// HasElement reports whether a word, in upper or lower case, is among the Elements of the values.
func HasElement(values []string, word string) bool {
	for element := range Elements(values) {
		if strings.EqualFold(element, word) {
			return true
		}
	}
	return false
}
