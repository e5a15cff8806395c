package address

import (
	"net/url"
	"slices"
	"strings"
)

// Server returns what identifies the server at an address. It leaves out logins, keys and options,
// which differ between programs and change over time. Members compare its hash, so all releases must
// agree on it. It is not fit to be shown.
func Server(text string) string {
	a := Parse(text)
	if u, err := url.Parse(text); err == nil && u.Host != "" && !strings.ContainsAny(u.Host+u.Path, "=@") {
		a = Address{Scheme: u.Scheme + "://", Host: u.Host, Path: u.Path} // A valid URL is not ambiguous.
	}
	if strings.HasSuffix(a.Scheme, "://") && a.Host != "" {
		return strings.ToLower(a.Host) + strings.TrimSuffix(a.pathWithoutKeys(), "/")
	}
	var locating, others []string
	for o := range options(a.Options) {
		pair := o.name + "=" + strings.TrimSuffix(o.valueWithoutKeys(), ";")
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
	return strings.Join(append([]string{a.Scheme + a.Host + a.pathWithoutKeys()}, locating...), ";")
}

func (a Address) pathWithoutKeys() string {
	path := masker{mask: Mask}.laterLogin(a.Path)
	if a.pathIsName() || !a.hasServer() {
		return path
	}
	segments := strings.Split(path, "/")
	for i, segment := range segments {
		if IsKey(segment) {
			segments[i] = Mask
		}
	}
	return strings.Join(segments, "/")
}

func (o option) valueWithoutKeys() string {
	if IsSecretName(o.name) || o.isAddress() || IsKey(o.value) {
		return masker{mask: Mask}.value(o)
	}
	return o.value
}
