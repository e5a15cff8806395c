package textutil

import (
	"iter"
	"net/textproto"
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
				element = textproto.TrimString(element)
				if element != "" && !yield(element) {
					return
				}
			}
		}
	}
}

// HasElement reports whether a word, in upper or lower case, is among the Elements of the values.
func HasElement(values []string, word string) bool {
	for element := range Elements(values) {
		if strings.EqualFold(element, word) {
			return true
		}
	}
	return false
}
