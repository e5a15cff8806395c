// Package textutil removes what editors, shells and Secrets add to a short text, such as a token or the address of a seed.
package textutil

import (
	"bytes"
	"strings"
	"unicode"
)

// mark is the byte-order mark.
const mark = '\ufeff'

// TrimSpace returns the text without the white space and byte-order marks around it.
func TrimSpace(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == mark })
}

// TrimVariable returns the value of an environment variable without white space and quotes around it: some tools take those that a
// file of variables has around a value for a part of it.
func TrimVariable(value string) string {
	value = TrimSpace(value)
	for _, quote := range []string{`"`, "'"} {
		if inner, ok := strings.CutPrefix(value, quote); ok && strings.HasSuffix(inner, quote) {
			return TrimSpace(strings.TrimSuffix(inner, quote))
		}
	}
	return value
}

// SplitList returns the parts of a list of addresses, which commas or white space separate.
func SplitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == mark || unicode.IsSpace(r) })
}

// TrimKey returns the key in a file that may also have a byte-order mark or a line break at its end. These are part of the
// key if it is valid only with them: the bytes of a key are random. If no part of the file is valid, Key returns all of it.
func TrimKey(file []byte, valid func(key []byte) bool) []byte {
	for _, before := range []string{"", string(mark)} {
		for _, after := range []string{"", "\n", "\r\n"} {
			key, marked := bytes.CutPrefix(file, []byte(before))
			key, ended := bytes.CutSuffix(key, []byte(after))
			if marked && ended && valid(key) {
				return key
			}
		}
	}
	return file
}
