package address

import (
	"fmt"
	"hash/fnv"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// Mask stands for a secret, as in url.URL.Redacted.
const Mask = "xxxxx"

// Delimiters are the characters of which a text needs one for Public to change it.
const Delimiters = "@/=?#"

const (
	maxName   = 64  // coord.MaxName, which the public form of a valid name must not exceed
	shortMask = "*" // replaces Mask where that would not fit
)

// Public returns an address with its secrets masked. An address without any is returned unchanged.
//
// The result does not depend on the password, so it is the same after a rotation. A random key
// leaves a 24-bit fingerprint, because it may also be the ID of a tenant, and is too long to be
// guessed from that.
func Public(text string) string { return public(text, "") }

// Numbered is Public for the nth of several addresses that have the same public form.
func Numbered(text string, n int) string { return public(text, strconv.Itoa(n)) }

func public(text, number string) string {
	if !strings.ContainsAny(text, Delimiters) {
		return text
	}
	a := Parse(text)
	masked := masker{mask: Mask + number, fingerprints: true}.address(a)
	if len(masked) > maxName && len(text) <= maxName {
		return masker{mask: shortMask + number, fingerprints: true}.address(a)
	}
	return masked
}

// Quote returns an address for a message. It is like Public, but also masks the options and path
// segments that are not known to be harmless, since a short secret cannot be recognized.
func Quote(text string) string {
	trimmed := strings.TrimLeft(text, " \t\r\n\"'")
	lead, a := text[:len(text)-len(trimmed)], Parse(trimmed)
	if strings.HasPrefix(trimmed, `{"`) {
		return lead + Mask // It is a JSON object, such as a secret manager returns.
	}
	if name, _, found := strings.Cut(a.Host, ":"); found && a.Login == "" && strings.Contains(a.Path+a.Options, "@") {
		return lead + a.Scheme + name + ":" + Mask // What seems to be a port may begin a password.
	}
	return lead + masker{mask: Mask, strict: true}.address(a)
}

// WithoutPassword masks only the password of a URL. It is for the fields that programs read.
func WithoutPassword(text string) string {
	a := Parse(text)
	user, _, hasPassword := strings.Cut(a.Login, ":")
	if a.Scheme == "" || !hasPassword {
		return text
	}
	return a.Scheme + user + ":" + Mask + "@" + a.Host + a.Path + a.Options
}

// Server returns what identifies the server at an address. It leaves out logins, keys and options,
// which differ between programs and change over time.
func Server(text string) string {
	a := Parse(text)
	if u, err := url.Parse(text); err == nil && u.Host != "" && !strings.ContainsAny(u.Host+u.Path, "=@") {
		a = Address{Scheme: u.Scheme + "://", Host: u.Host, Path: u.Path} // A valid URL is not ambiguous.
	}
	m := masker{mask: Mask}
	if strings.HasSuffix(a.Scheme, "://") && a.Host != "" {
		return strings.ToLower(a.Host) + strings.TrimSuffix(m.path(a), "/")
	}
	var locating, others []string
	for o := range options(a.Options) {
		pair := o.name + "=" + strings.TrimSuffix(m.value(o), ";")
		if endsIn(o.name, serverNames) { // as in postgres:///shop?host=db
			locating = append(locating, pair)
		} else if !o.isCredential() {
			others = append(others, pair)
		}
	}
	if a.Host == "" && len(locating) == 0 {
		locating = others // Only the program knows what they mean.
	}
	slices.Sort(locating)
	return strings.Join(append([]string{a.Scheme + a.Host + m.path(a)}, locating...), ";")
}

// masker replaces the secret parts of an address.
type masker struct {
	mask         string
	fingerprints bool // a key leaves a fingerprint
	strict       bool // whatever is unknown counts as a secret
}

func (m masker) address(a Address) string {
	parts := []string{a.Scheme, m.login(a), m.host(a), m.path(a)}
	for o := range options(a.Options) {
		parts = append(parts, o.lead, m.value(o))
	}
	return strings.Join(parts, "")
}

func (m masker) login(a Address) string {
	login, found := strings.CutSuffix(a.Login, "@")
	if !found {
		return ""
	}
	user, password := splitAt(login, indexAny(login, ":/"))
	separator, password := splitAt(password, min(len(password), 1))
	isList := strings.Contains(user, "@") && strings.Contains(user, ",") // as in nats://token@a,nats://b
	if isList || IsKey(user) || password == "" && m.mayBeToken(a, user) {
		user = m.hide(user)
	}
	return user + separator + m.hide(password) + "@"
}

// mayBeToken reports whether a user name without a password may be a secret itself.
func (m masker) mayBeToken(a Address, user string) bool {
	switch {
	case m.strict:
		return true
	case a.isURL() && strings.Contains(a.Host, "(") && !a.hasScheme(nameSchemes):
		return true // The scheme is a MySQL user, whose password begins with two slashes.
	case a.hasScheme(tokenSchemes):
		return user != "default"
	}
	return a.hasScheme(webSchemes) && !IsPlainPath(user)
}

// host masks a secret that has ended up in the place of the host or the port.
func (m masker) host(a Address) string {
	if !m.strict || strings.ContainsAny(a.Host, "([${,") || strings.Contains(a.Host, "::") {
		return a.Host
	}
	name, port, found := strings.Cut(a.Host, ":")
	if !found && !strings.Contains(name, ".") && IsKey(name) {
		return m.mask
	}
	if number := strings.Trim(port, `"'-`); !consistsOf(number, isDigit) && !slices.Contains(webSchemes, number) {
		return name + ":" + m.mask
	}
	return a.Host
}

func (m masker) path(a Address) string {
	if first, second, isList := strings.Cut(a.Path, "://"); isList {
		login, rest := splitAt(second, strings.LastIndexByte(second, '@')+1)
		a.Path = first + "://" + m.login(Address{Login: login}) + rest
	}
	if a.hasScheme(nameSchemes) || a.Scheme == "dns://" || strings.HasSuffix(a.Host, ")") {
		return a.Path
	}
	hasHost := a.Scheme != "" || a.Host == "localhost" || strings.ContainsAny(a.Host, ".:")
	if !m.strict && !hasHost {
		return a.Path // It is a name such as namespace/pod.
	}
	segments := strings.Split(a.Path, "/")
	for i, segment := range segments {
		if IsKey(segment) || m.strict && !IsPlainPath(segment) && !isVariable(segment) {
			segments[i] = m.hideKey(segment)
		}
	}
	return strings.Join(segments, "/")
}

func (m masker) value(o option) string {
	switch {
	case o.value == "true", o.value == "false":
		return o.value
	case o.name == "auth" && slices.Contains(authMethods, strings.ToLower(o.value)):
		return o.value
	case IsSecretName(o.name) && endsIn(o.name, passwordNames):
		return m.hide(o.value)
	case IsSecretName(o.name):
		return m.hideKey(o.value)
	case strings.Contains(o.value, "://"), o.name != "" && strings.Contains(o.value, "@"): // the address of a proxy, for example
		return m.nested(Parse(o.value))
	case endsIn(o.name, serverNames):
		return o.value
	case o.lead == ";" && strings.Contains(o.value, "."): // the second address of a list
		return m.nested(Parse(o.value))
	case m.strict && !isVariable(o.value), IsKey(o.value):
		return m.hideKey(o.value)
	}
	return o.value
}

// nested masks an address within an option. It does not recurse any further.
func (m masker) nested(a Address) string {
	separator, rest := splitAt(a.Options, min(len(a.Options), 1))
	return a.Scheme + m.login(a) + m.host(a) + m.path(a) + separator + m.hide(rest)
}

func (m masker) hide(secret string) string {
	if secret == "" || isMask(secret) {
		return secret
	}
	return m.mask
}

func (m masker) hideKey(secret string) string {
	if !m.fingerprints || !IsKey(secret) {
		return m.hide(secret)
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(secret))
	sum := h.Sum32()
	return fmt.Sprintf("%s-%06x", m.mask, (sum^sum>>24)&0xffffff)
}

// isMask reports whether text is a result of hide or hideKey.
func isMask(text string) bool {
	text, fingerprint, found := strings.Cut(text, "-")
	if found && (len(fingerprint) != 6 || !consistsOf(fingerprint, isHex)) {
		return false
	}
	mask := strings.TrimRightFunc(text, isDigit)
	return (mask == Mask || mask == shortMask) && len(text)-len(mask) <= 2
}
