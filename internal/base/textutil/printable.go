// Package textutil cleans up text from outside the program. It makes untrusted text safe for logs,
// terminals and errors, and trims what editors, shells and Kubernetes Secrets add to short values
// such as tokens and addresses.
package textutil

import (
	"strings"
	"unicode"
)

// Printable replaces every unprintable character in text with U+FFFD. The result cannot end a line,
// control a terminal, or change the direction of the following text, as U+202E does.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '\uFFFD'
	}, text)
}

// PrintableLine is like Printable, but first joins the lines of text with spaces.
func PrintableLine(text string) string { return Printable(strings.Join(strings.Fields(text), " ")) }
