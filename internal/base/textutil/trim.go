package textutil

import (
	"bytes"
	"strings"
	"unicode"
)

// byteOrderMark is what some editors put at the start of a file.
const byteOrderMark = '\ufeff'

// TrimSpace returns the text without the white space and byte-order marks around it.
func TrimSpace(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == byteOrderMark })
}

// TrimVariable returns the value of an environment variable without surrounding white space and
// quotes. Some tools keep the quotes of an env file as part of the value.
func TrimVariable(value string) string {
	value = TrimSpace(value)
	for _, quote := range []string{`"`, "'"} {
		if inner, ok := strings.CutPrefix(value, quote); ok && strings.HasSuffix(inner, quote) {
			return TrimSpace(strings.TrimSuffix(inner, quote))
		}
	}
	return value
}

// SplitList splits a list of addresses at commas and white space.
func SplitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == byteOrderMark || unicode.IsSpace(r) })
}

// TrimKey returns the key in a file that may start with a byte-order mark or end with a line break.
// Since the bytes of a key are random, these are kept if the key is valid with them. If no part of
// the file is valid, TrimKey returns all of it.
func TrimKey(file []byte, valid func(key []byte) bool) []byte {
	for _, before := range []string{"", string(byteOrderMark)} {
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
