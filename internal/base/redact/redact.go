// Package redact shortens the text of an error, and removes request URLs and credentials from it.
package redact

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/address"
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
	previous := ""
	for word := range strings.FieldsSeq(text) {
		if out.Len()+len(word) > maxErrorText || introducesSecret(previous, word) {
			out.WriteString("...")
			break
		}
		out.WriteString(shortenAddress(word))
		out.WriteByte(' ')
		previous = word
	}
	return strings.ToValidUTF8(strings.TrimSpace(out.String()), "?")
}

// shortenAddress removes the login, the query, the fragment and any key from a word. It removes the
// path of a URL too, which belongs to one request.
func shortenAddress(word string) string {
	if i := strings.IndexAny(word, "?#"); i >= 0 {
		if strings.Contains(word[i:], "@") { // either a password or the query has a stray delimiter
			return "..."
		}
		word = word[:i]
	}
	rest := word[strings.LastIndexByte(word, '@')+1:] // An address may begin anywhere in a word.
	if _, after, ok := strings.Cut(rest, "://"); ok {
		rest = after
	}
	a := address.Parse(rest)
	switch {
	case strings.Contains(word, "://"):
		return a.Host
	case address.IsKey(a.Path + a.Options):
		return a.Host + "/" + address.Mask
	case address.IsKey(a.Host) && !strings.Contains(strings.TrimRight(a.Host, "."), "."):
		return address.Mask
	}
	return rest
}

// introducesSecret reports whether a credential may begin in a word or follow it, as with
// "password=" or "Bearer". Where it ends cannot be known, so the text is cut there.
func introducesSecret(previous, word string) bool {
	if strings.HasSuffix(strings.ToLower(word), "bearer") {
		return true
	}
	if strings.IndexAny(word, "=:") == 0 {
		word = previous + word
	}
	if before, _, isURL := strings.Cut(word, "://"); isURL && !strings.ContainsAny(word, ",;") {
		word = before // The URL is shortened instead.
	}
	for i, r := range word {
		if r == '?' {
			break // So is a query.
		}
		if (r == '=' || r == ':') && address.IsSecretName(word[:i]) && !isPort(word[i:]) {
			return true
		}
	}
	return false
}

// isPort reports whether text is a colon and a port, which follows a host such as "auth" or "valkey".
func isPort(text string) bool {
	_, err := strconv.ParseUint(strings.Trim(text, ":"), 10, 16)
	return err == nil
}
