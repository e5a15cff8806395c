// Package address parses the addresses that users configure, and removes their secrets.
//
// It accepts any text, because an error about a mistyped address must not disclose it either. These
// forms are recognized:
//
//	scheme://login@host:port/path?name=value   URLs, also those of JDBC and gRPC
//	login@tcp(host:port)/database?name=value   data source names of MySQL, Oracle and others
//	name=value;name=value                      ODBC and libpq, with semicolons, commas or spaces
//
// [Public] masks what is recognizably secret. It is for names, which must otherwise stay as they
// are. [Quote] also masks what is merely unknown, and is for messages about an address.
package address

import (
	"errors"
	"net/url"
	"slices"
	"strings"
)

// Address holds the parts of an address. Joined in this order, they are its text.
type Address struct {
	Scheme  string // with the colon and the slashes after it
	Login   string // with the @ after it
	Host    string // with the port
	Path    string
	Options string // the query and the fragment, or a list of name=value pairs
}

// Parse splits an address. If the end of a password is ambiguous, it prefers the longer password.
func Parse(text string) Address {
	var a Address
	a.Scheme, text = splitAt(text, schemeEnd(text))
	if a.hasScheme(fileSchemes) && strings.HasPrefix(text, "/") {
		a.Path, a.Options = splitAt(text, indexAny(text, "?"))
		return a
	}
	a.Login, text = splitAt(text, a.loginEnd(text))
	if beginsWithPair(text) {
		a.Options = text
		return a
	}
	text, a.Options = splitAt(text, optionsStart(text))
	a.Host, a.Path = splitAt(text, hostEnd(text))
	return a
}

// IsEvident reports whether a name that the user has chosen is in fact an address. Names such as
// model:70b@gpu-1 or prod/orders@eu merely look like a login.
func IsEvident(name string) bool {
	a := Parse(name)
	if a.Scheme != "" {
		return true
	}
	if a.Login != "" {
		return strings.ContainsAny(a.Host+a.Path, ".:/(")
	}
	for o := range options(a.Options) {
		if IsSecretName(o.name) {
			return true
		}
	}
	return a.Host != "" && a.Options != ""
}

// ParseURL is url.Parse with an error that quotes no secret of the text. A password with a slash, for
// example, would appear there as an invalid port.
func ParseURL(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err == nil {
		return u, nil
	}
	problem := errors.Unwrap(err).Error()
	if first := strings.IndexByte(problem, '"'); first >= 0 && Quote(text) != text {
		problem = strings.TrimSpace(problem[:first]) + problem[strings.LastIndexByte(problem, '"')+1:]
	}
	if strings.Contains(text, "@") {
		problem += "; special characters in a user name or a password must be percent-encoded"
	}
	return nil, errors.New(problem)
}

// fileSchemes are followed by the path of a file, and not by a host.
var fileSchemes = []string{"file", "sqlite", "sqlite3", "unix"}

// opaqueSchemes need no slashes. Any other text before a single colon may be a user name.
var opaqueSchemes = []string{"jdbc:oracle:thin:", "mailto:", "unix:", "unix-abstract:"}

// hasScheme reports whether the scheme, or a part of one such as dns+https, is in a list.
func (a Address) hasScheme(list []string) bool {
	for part := range strings.FieldsFuncSeq(strings.ToLower(a.Scheme), isPunctuation) {
		if slices.Contains(list, part) {
			return true
		}
	}
	return false
}

func schemeEnd(text string) int {
	name, rest, found := strings.Cut(text, "://")
	if found && !strings.ContainsAny(strings.TrimPrefix(name, "jdbc:"), ":@/=?#;") {
		if !slices.Contains(fileSchemes, name) {
			rest = strings.TrimPrefix(rest, "/") // as in dns:///host
		}
		return len(text) - len(rest)
	}
	for _, scheme := range opaqueSchemes {
		if strings.HasPrefix(text, scheme) {
			return len(scheme)
		}
	}
	return 0
}

// loginEnd returns the length of the login with its @, or 0 if there is none. A password may have
// any character, because users forget to escape it, and MySQL does not require that.
func (a Address) loginEnd(text string) int {
	inURL := strings.HasSuffix(a.Scheme, "/")
	known := 0 // the length of the text that certainly belongs to the login
	if !inURL {
		known = mysqlLoginEnd(text)
	}
	text = text[:known+credentialsStart(text[known:])] // An @ after that belongs to an option.
	first := strings.IndexByte(text, '@')
	if first < 0 {
		return 0
	}
	if known == 0 && !isLogin(text[:first], inURL, a.hasScheme(semicolonSchemes)) {
		return 0
	}
	return strings.LastIndexByte(text, '@') + 1
}

// semicolonSchemes have options directly after the port.
var semicolonSchemes = []string{"jdbc"}

// mysqlLoginEnd returns the length of a user name and a password with their @, if the network of a
// MySQL address follows, as in @tcp(host) or @/database. Otherwise it returns 0.
func mysqlLoginEnd(text string) int {
	user, _, hasPassword := strings.Cut(text, ":")
	if !hasPassword || !isUser(user) {
		return 0
	}
	end := len(user)
	for {
		at := strings.IndexByte(text[end:], '@')
		if at < 0 {
			return 0
		}
		end += at + 1
		if beginsWithNetwork(text[end:]) {
			return end
		}
	}
}

func beginsWithNetwork(text string) bool {
	network, rest := splitAt(text, indexAny(text, "(/@.:;,?&= "))
	if strings.HasPrefix(rest, "(") {
		return true
	}
	return strings.HasPrefix(rest, "/") && slices.Contains([]string{"", "tcp", "unix"}, network)
}

// credentialsStart returns the index of the first option that has a user name or a secret.
func credentialsStart(text string) int {
	i := indexAny(text, "?;, ")
	for o := range options(text[i:]) {
		if o.isCredential() {
			break
		}
		i += len(o.lead) + len(o.value)
	}
	return i
}

// isLogin reports whether the text before an @ is a login, and not a host with a path or options.
func isLogin(text string, inURL, optionsFollowPort bool) bool {
	user, password, hasPassword := strings.Cut(text, ":")
	if before, _, hasSlash := strings.Cut(user, "/"); hasSlash {
		return !inURL && before != "" && !strings.ContainsAny(before, "?;=[(") // Oracle has user/password@host.
	}
	if !isUser(user) {
		return false
	}
	if !hasPassword {
		return true
	}
	if inURL && !optionsFollowPort && !strings.ContainsAny(password, "/?#") {
		return true // The @ is within the authority, so every parser of URLs finds a login.
	}
	port, rest := splitAt(password, indexAny(password, "/?;,"))
	if !isNumber(port) || rest == "" {
		return true
	}
	return !strings.Contains(user, ".") && !strings.Contains(rest, "=")
}

// isUser reports whether text may be a user name. One in Base64 ends with padding.
func isUser(text string) bool { return !strings.ContainsAny(strings.TrimRight(text, "="), "/?;=[(") }

// optionsStart returns where the host and the path end.
func optionsStart(text string) int {
	end := indexAny(text, "?#; \t\r\n")
	equals := strings.IndexByte(text[:end], '=')
	if equals < 0 {
		return end
	}
	start := max(strings.LastIndexAny(text[:equals], "/,&:("), 0)
	hasValue := indexAny(strings.TrimLeft(text[equals:end], "="), "/") > 0
	if text[start] == '/' && !hasValue {
		return end // It is the padding of Base64 in a path.
	}
	return start
}

// hostEnd returns where the path begins. A host such as unix(/run/mysql.sock) has slashes too.
func hostEnd(text string) int {
	end := indexAny(text, "/")
	if strings.Contains(text[:end], "(") {
		closed := indexAny(text, ")")
		return closed + indexAny(text[closed:], "/")
	}
	return end
}

// indexAny is strings.IndexAny, but returns the length of text if it has none of the characters.
func indexAny(text, chars string) int {
	if i := strings.IndexAny(text, chars); i >= 0 {
		return i
	}
	return len(text)
}

func splitAt(text string, i int) (before, after string) { return text[:i], text[i:] }
