package address

import (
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

// Public returns the name of an address outside the process, in which whatever is not known to be
// harmless is masked. An ordinary address, or a label such as namespace/pod, is returned unchanged.
//
// The result does not depend on the password, so it is the same after a rotation. Other masked parts
// leave a fingerprint, because they may also be the ID of a tenant or of a shard.
func Public(text string) string { return public(text, "") }

// Numbered is Public for the nth of several addresses that have the same public form.
func Numbered(text string, n int) string { return public(text, strconv.Itoa(n)) }

func public(text, number string) (masked string) {
	if !strings.ContainsAny(text, Delimiters) {
		return text
	}
	a := Parse(text)
	if a.isLabel() {
		return text
	}
	for _, m := range []masker{
		{mask: Mask + number, fingerprints: true},
		{mask: shortMask + number, fingerprints: true},
		{mask: shortMask + number},
	} {
		masked = m.address(a)
		if len(masked) <= maxName || len(text) > maxName {
			break
		}
	}
	return masked
}

// isLabel reports whether a has neither a server nor a credential, as payments@eu, namespace/pod and
// shard=1;zone=a have not. The names that other members have chosen pass through Public too.
func (a Address) isLabel() bool {
	switch {
	case a.hasServer():
		return false
	case strings.ContainsAny(a.Login, ":/"), IsKey(a.Login):
		return false
	case a.Host != "" && a.Options != "":
		return false
	}
	for o := range options(a.Options) {
		if o.isCredential() || endsIn(o.name, serverNames) {
			return false
		}
		if IsKey(o.value) || strings.ContainsAny(o.value, "@/") {
			return false
		}
	}
	return true
}

// hasServer reports whether a begins with what can only be a scheme or a host.
func (a Address) hasServer() bool {
	return a.Scheme != "" || a.Host == "localhost" || strings.ContainsAny(a.Host, ".:(")
}

// Quote returns an address for a message. It masks the same parts as Public, but leaves no
// fingerprints, and expects that the text may be mistyped or no address at all.
func Quote(text string) string {
	trimmed := strings.TrimLeft(text, " \t\r\n\"'")
	lead, a := text[:len(text)-len(trimmed)], Parse(trimmed)
	if strings.HasPrefix(trimmed, `{"`) {
		return lead + Mask // It is a JSON object, such as a secret manager returns.
	}
	if name, _, found := strings.Cut(a.Host, ":"); found && a.Login == "" && strings.Contains(a.Path+a.Options, "@") {
		return lead + a.Scheme + name + ":" + Mask // What seems to be a port may begin a password.
	}
	if !strings.ContainsAny(a.Host, ".:([${,") && IsKey(a.Host) {
		a.Host = Mask // A key has ended up in the place of the host.
	}
	return lead + masker{mask: Mask}.address(a)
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
