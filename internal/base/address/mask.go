package address

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"
)

// masker replaces each part of an address that is not known to be harmless. The opposite rule was
// rejected, because a short secret cannot be recognized.
type masker struct {
	mask         string
	fingerprints bool // a part that may identify the endpoint leaves a fingerprint
}

func (m masker) address(a Address) string {
	parts := []string{a.Scheme, m.login(a), m.host(a), m.path(a)}
	for o := range options(a.Options) {
		parts = append(parts, m.option(o))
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
	switch {
	case strings.Contains(user, "@") && strings.Contains(user, ","): // a list, as in nats://token@a,nats://b
		user = m.hide(user)
	case IsKey(user), password == "" && a.isToken(user):
		user = m.hide(user)
	case !isPlainUser(user), password == "" && a.mayBeToken(user):
		user = m.hideUnknown(user)
	}
	return user + separator + m.hide(password) + "@"
}

// isToken reports whether a user name without a password is known to be a credential.
func (a Address) isToken(user string) bool {
	switch {
	case a.isURL() && strings.Contains(a.Host, "(") && !a.hasScheme(nameSchemes):
		return true // The scheme is a MySQL user, whose password begins with two slashes.
	case a.hasScheme(tokenSchemes):
		return user != "default"
	}
	return a.hasScheme(webSchemes) && !IsPlainPath(user)
}

// mayBeToken reports whether a user name without a password may be a credential, even if it is a word.
func (a Address) mayBeToken(user string) bool {
	return a.isURL() && !a.hasScheme(databaseSchemes) && user != "default"
}

// host masks a secret that has ended up in the place of the port.
func (m masker) host(a Address) string {
	if strings.ContainsAny(a.Host, "([${,") || strings.Contains(a.Host, "::") {
		return a.Host
	}
	name, port, _ := strings.Cut(a.Host, ":")
	if slices.Contains(fileSchemes, name) {
		return a.Host // as in file:shop.db
	}
	if number := strings.Trim(port, `"'-`); !consistsOf(number, isDigit) && !slices.Contains(webSchemes, number) {
		return name + ":" + m.hideUnknown(port)
	}
	return a.Host
}

func (m masker) path(a Address) string {
	path := m.laterLogin(a.Path)
	if a.pathIsName() {
		return path
	}
	segments := strings.Split(path, "/")
	announced := false // as in /token/sunshine
	for i, segment := range segments {
		announces := slices.Contains(secretSegments, segment)
		if announced || !announces && !isPlain(segment) {
			segments[i] = m.hideUnknown(segment)
		}
		announced = announces
	}
	return strings.Join(segments, "/")
}

// pathIsName reports whether the path is that of a database, a host or a file.
func (a Address) pathIsName() bool {
	return a.hasScheme(nameSchemes) || a.Scheme == "dns://" || strings.HasSuffix(a.Host, ")")
}

// laterLogin masks the login of the second address in a list, which Parse takes for a part of the path.
func (m masker) laterLogin(path string) string {
	first, second, isList := strings.Cut(path, "://")
	if !isList {
		return path
	}
	login, rest := splitAt(second, strings.LastIndexByte(second, '@')+1)
	return first + "://" + m.login(Address{Login: login}) + rest
}

func (m masker) option(o option) string {
	if strings.Trim(o.value, "=") == "" && !isOptionName(o.name) { // It is Base64 with its padding.
		separator, text := splitAt(o.lead, len(o.lead)-len(strings.TrimLeft(o.lead, separators)))
		return separator + m.hideUnknown(text+o.value)
	}
	return o.lead + m.value(o)
}

func (m masker) value(o option) string {
	switch {
	case o.value == "true", o.value == "false":
		return o.value
	case o.name == "auth" && slices.Contains(authMethods, strings.ToLower(o.value)):
		return o.value
	case IsSecretName(o.name) && endsIn(o.name, passwordNames):
		return m.hide(o.value)
	case IsSecretName(o.name) && !IsKey(o.value):
		return m.hide(o.value)
	case IsSecretName(o.name):
		return m.hideUnknown(o.value)
	case o.isAddress():
		return m.nested(Parse(o.value))
	case o.mayHaveLogin():
		return m.hide(o.value)
	case o.isHarmless():
		return o.value
	}
	return m.hideUnknown(o.value)
}

// isAddress reports whether the value is an address itself, such as that of a proxy.
func (o option) isAddress() bool {
	switch {
	case strings.Contains(o.value, "://"):
		return true
	case o.lead == ";": // the second address of a list
		return strings.Contains(o.value, ".")
	}
	return o.name != "" && strings.Contains(o.value, "@") && Parse(o.value).hasServer()
}

// mayHaveLogin reports whether the option locates a server, and its value has a login, which may be escaped.
func (o option) mayHaveLogin() bool {
	return endsIn(o.name, serverNames) && (strings.Contains(o.value, "@") || strings.Contains(o.value, "%40"))
}

// isHarmless reports whether the name of the option shows that its value is no secret.
func (o option) isHarmless() bool {
	value := strings.TrimSuffix(o.value, ";")
	switch {
	case strings.ContainsAny(value, "?#&;"): // Text that is no pair follows the value.
		return false
	case strings.EqualFold(o.name, "host"): // Like the host of a URL, it may look random.
		return true
	case endsIn(o.name, serverNames):
		return !IsKey(value) && !strings.Contains(value, "%3F") // An escaped query may have a key.
	case endsIn(o.name, userNames):
		return isPlainUser(value)
	}
	return endsIn(o.name, settingNames) && !IsKey(value)
}

// nested masks an address within an option. It does not recurse any further.
func (m masker) nested(a Address) string {
	separator, rest := splitAt(a.Options, min(len(a.Options), 1))
	return a.Scheme + m.login(a) + m.host(a) + m.path(a) + separator + m.hide(rest)
}

// hide masks a credential.
func (m masker) hide(secret string) string {
	if secret == "" {
		return ""
	}
	if isMask(secret) && secret != Mask { // A name keeps its numbers and fingerprints.
		return secret
	}
	return m.mask
}

const (
	maxFingerprint = 6 // hexadecimal digits, which every random key gets

	// charsPerDigit is how many characters of other text earn one digit of a fingerprint. A digit has
	// four bits, and even three decimal digits have ten, so a fingerprint leaves most of a secret open.
	// Shorter text, such as a region or the number of a shard, cannot hold a secret.
	charsPerDigit = 3
)

// hideUnknown masks text that may be a secret, or may be all that tells two endpoints apart.
func (m masker) hideUnknown(text string) string {
	if len(text) < charsPerDigit || isVariable(text) {
		return text
	}
	if !m.fingerprints || isMask(text) {
		return m.hide(text)
	}
	digits := min(len(text)/charsPerDigit, maxFingerprint)
	if IsKey(text) {
		digits = maxFingerprint
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(text))
	sum := h.Sum32()
	return fmt.Sprintf("%s-%0*x", m.mask, digits, (sum^sum>>24)&(1<<(4*digits)-1))
}

// isMask reports whether text is a result of hide or hideUnknown.
func isMask(text string) bool {
	text, fingerprint, _ := strings.Cut(text, "-")
	if len(fingerprint) > maxFingerprint || !consistsOf(fingerprint, isHex) {
		return false
	}
	mask := strings.TrimRightFunc(text, isDigit)
	return (mask == Mask || mask == shortMask) && len(text)-len(mask) <= 2
}
