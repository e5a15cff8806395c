// Package redact shortens the text of an error, and removes request URLs and credentials from it.
package redact

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// maxErrorText is how many bytes of an error's text are kept, and of its root cause.
const maxErrorText = 300

// Error returns one short line about err that other calls may see.
func Error(err error) string {
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	text := line(fmt.Sprint(err)) // unlike err.Error, Sprint survives a nil pointer
	if !strings.HasSuffix(text, "...") || errors.Unwrap(err) == nil {
		return text
	}
	for errors.Unwrap(err) != nil { // the root cause comes last, so it was cut off
		err = errors.Unwrap(err)
	}
	return text + " " + line(fmt.Sprint(err))
}

// line returns text on one line, up to maxErrorText or the first credential.
func line(text string) string {
	var out strings.Builder
	out.Grow(min(len(text), maxErrorText) + len(" ..."))
	for word := range strings.FieldsSeq(text) {
		if out.Len()+len(word) > maxErrorText || introducesSecret(word) {
			out.WriteString("...")
			break
		}
		out.WriteString(redactAddress(word))
		out.WriteByte(' ')
	}
	return strings.TrimSpace(out.String())
}

// redactAddress removes the user, the password, the query and the fragment from a word that is a URL
// or a data source name. It removes the path of a URL too, which is the secret of a webhook.
func redactAddress(word string) string {
	if i := strings.IndexAny(word, "?#"); i >= 0 {
		if strings.Contains(word[i:], "@") { // either a password or the query has a stray delimiter
			return "..."
		}
		word = word[:i]
	}
	rest := word[strings.LastIndexByte(word, '@')+1:]
	if strings.Contains(word, "://") {
		if _, after, ok := strings.Cut(rest, "://"); ok {
			rest = after
		}
		rest, _, _ = strings.Cut(rest, "/")
	}
	return rest
}

var secretNames = []string{"authorization", "cookie", "key", "passwd", "password", "pwd", "secret", "signature", "token"}

// introducesSecret reports whether a credential may follow, as in "password=" or "Bearer". Where it
// ends cannot be known, so the text is cut there.
func introducesSecret(word string) bool {
	word = strings.ToLower(redactAddress(word))
	return strings.HasSuffix(word, "bearer") || slices.ContainsFunc(secretNames, func(name string) bool {
		_, after, _ := strings.Cut(word, name)
		return strings.IndexAny(strings.TrimLeft(after, `"'\`), "=:") == 0
	})
}
