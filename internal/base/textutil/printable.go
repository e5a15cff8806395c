// Package textutil makes text of others safe to show in a log, on a terminal or in an error.
package textutil

import (
	"strings"
	"unicode"
)

// Printable returns a text in which a replacement character stands for all that cannot be seen. So it neither ends the line, nor steers a
// terminal, nor turns the direction of what follows, as U+202E does.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '\uFFFD'
	}, text)
}

// PrintableLine is Of for a text that may have several lines. It returns them as one.
func PrintableLine(text string) string { return Printable(strings.Join(strings.Fields(text), " ")) }
