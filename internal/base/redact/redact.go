// Package redact shortens the text of an error, and removes request URLs and credentials from it. It is
// for the errors of lookups and health checks. It cannot recognize personal data, so the error of a
// call needs attempts.Result.FailureKind instead.
package redact

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/address"
)

// maxErrorText is how many bytes of an error's text are kept, and of its root cause.
const maxErrorText = 300

// Error returns one short line about err for a log or a status.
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
	case address.IsKey(a.Host) && !isHostName(a.Host):
		return address.Mask
	}
	return rest
}

// isHostName tells a generated host name from a key with dots, such as a JWT.
func isHostName(word string) bool {
	return strings.Contains(strings.TrimRight(word, "."), ".") && word == strings.ToLower(word)
}

// secretWords introduce a credential even before a colon. Other names do not, because Go's errors have
// a colon after any word, as in "auth: connection refused".
var secretWords = []string{"authorization", "cookie", "key", "passwd", "password", "pwd", "secret", "signature", "token"}

// introducesSecret reports whether a credential may begin in a word or follow it, as with
// "password=" or "Bearer". Where it ends cannot be known, so the text is cut there.
func introducesSecret(previous, word string) bool {
	if strings.HasSuffix(strings.ToLower(word), "bearer") || word == "Basic" {
		return true
	}
	if previous == "lookup" || previous == "tcp" || previous == "open" {
		word = strings.TrimRight(word, ":0123456789") // It is a host or a file, such as valkey or /run/token.
	}
	if strings.IndexAny(word, "=:") == 0 {
		word = previous + word
	}
	if !strings.ContainsAny(word, ",;") { // shortenAddress removes the rest of a URL.
		word, _, _ = strings.Cut(word, "://")
		word, _, _ = strings.Cut(word, "?")
	}
	for i, r := range word {
		if r != '=' && r != ':' {
			continue
		}
		name := strings.ToLower(strings.TrimRight(word[:i], `"'\`))
		if slices.ContainsFunc(secretWords, func(secret string) bool { return strings.HasSuffix(name, secret) }) {
			return true
		}
		isQuoted := strings.HasSuffix(word[:i], `"`)
		if (r == '=' || isQuoted) && address.IsSecretName(name) {
			return true
		}
	}
	return false
}
