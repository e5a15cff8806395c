package address

import (
	"slices"
	"strings"
)

// This file tells secrets from other text.

var (
	// Names of options are compared in lower case and without punctuation. These are their endings.
	passwordNames = []string{"pass", "passphrase", "passwd", "password", "pw", "pwd"}
	keyNames      = []string{"auth", "authorization", "cookie", "credential", "credentials", "jwt", "key", "passport", "secret", "sig", "signature", "token"}
	harmlessNames = []string{"bypass", "partitionkey", "publickey", "routingkey", "shardkey", "sslkey"}
	userNames     = []string{"login", "uid", "user", "userid", "username"}
	serverNames   = []string{"addr", "address", "catalog", "database", "datasource", "db", "dbname", "dsn", "host", "hostname", "instance", "port", "server", "service", "socket"}
	settingNames  = []string{
		"application", "applicationname", "appname", "authsource", "charset", "collation", "encoding", "encrypt", "keyspace", "mode",
		"region", "replicaset", "routingkey", "schema", "searchpath", "ssl", "timeout", "timezone", "tls", "version", "zone",
	}

	// secretSegments say that the next segment of a path is a secret.
	secretSegments = []string{"apikey", "key", "password", "secret", "token"}

	// authMethods are the values of an option "auth" that are no credential.
	authMethods = []string{"basic", "external", "iam", "kerberos", "ldap", "none", "plain"}

	// tokenSchemes take a token or a password in the place of the user name.
	tokenSchemes = []string{"nats", "redis", "rediss", "tls"}
	// databaseSchemes never do so.
	databaseSchemes = []string{"clickhouse", "jdbc", "mongodb", "mysql", "postgres", "postgresql", "sqlserver"}
	// webSchemes may do so.
	webSchemes = []string{"http", "https", "ws", "wss"}
	// nameSchemes have the name of a database, a host or a file as their path, and never a key.
	nameSchemes = slices.Concat(fileSchemes, databaseSchemes, []string{"amqp", "amqps", "passthrough", "xds"})
)

// IsSecretName reports whether an option, a header or a field with this name holds a credential.
func IsSecretName(name string) bool {
	if endsIn(name, harmlessNames) {
		return false
	}
	if strings.HasPrefix(strings.ToLower(name), "secret") {
		return true
	}
	return endsIn(name, passwordNames) || endsIn(name, keyNames)
}

func endsIn(name string, endings []string) bool {
	name = strings.Join(strings.FieldsFunc(strings.ToLower(name), isPunctuation), "")
	name = strings.TrimRightFunc(name, isDigit)
	return slices.ContainsFunc(endings, func(ending string) bool { return strings.HasSuffix(name, ending) })
}

const (
	minKeyLength  = 16 // shorter keys cannot be told from the names of pods and databases
	minKeyChanges = 4  // see classChanges
	maxWordLength = 31 // a longer run in one case is taken for a key
	minBase64Run  = 10 // names such as Model-8x7B-FP8 have only shorter runs
	uuidLength    = 36
)

// IsKey reports whether text contains what seems to be a randomly generated key.
func IsKey(text string) bool {
	if len(text) < minKeyLength {
		return false
	}
	for run := range strings.FieldsFuncSeq(text, func(r rune) bool { return !isHex(r) && r != '-' }) {
		if len(run) >= uuidLength {
			return true
		}
	}
	for run := range strings.FieldsFuncSeq(text, func(r rune) bool { return !isHex(r) }) {
		if len(run) >= minKeyLength && !isNumber(run) {
			return true
		}
	}
	longest, changes := 0, 0
	for run := range strings.FieldsFuncSeq(text, isPunctuation) {
		longest = max(longest, len(run))
		changes += classChanges(run)
	}
	mixedCase := strings.ContainsFunc(text, isUpper) && strings.ContainsFunc(text, isLower)
	switch {
	case !mixedCase && longest > maxWordLength, mixedCase && changes >= 2*minKeyChanges:
		return true
	case changes < minKeyChanges:
		return false
	}
	// Base64 has dashes too, but unlike the name of a pod it has both cases.
	return longest >= minKeyLength || mixedCase && longest >= minBase64Run
}

// classChanges counts the changes between digits and letters, and from lower to upper case. It
// skips those at which a capitalized word begins.
func classChanges(run string) (n int) {
	chars := []rune(run + "  ") // The padding lets the loop look ahead.
	for i := 1; i < len(run); i++ {
		was, is := chars[i-1], chars[i]
		switch {
		case isUpper(is) && isLower(chars[i+1]) && isLower(chars[i+2]):
		case isDigit(was) != isDigit(is), isLower(was) && isUpper(is):
			n++
		}
	}
	return n
}

// IsPlainPath reports whether a path has only short words, dates and versions, as /order-api/v1 has.
func IsPlainPath(path string) bool {
	for part := range strings.FieldsFuncSeq(path, func(r rune) bool { return strings.ContainsRune("/-_.", r) }) {
		isWord := len(part) < minKeyLength && consistsOf(part, isLower)
		if !isWord && !isVersion(part) {
			return false
		}
		if part == "key" || part == "secret" || part == "token" {
			return false
		}
	}
	return true
}

const (
	maxPlainDigits = len("20240806") // more digits than a date has may be a key in groups
	minRandomWord  = 8               // shorter words, such as xmlrpc, may be abbreviations
	maxConsonants  = 4               // in a row; words seldom have more, and random letters usually do
)

// isPlain reports whether a segment of a path or a user name has only words, dates and versions.
func isPlain(text string) bool {
	if !IsPlainPath(text) || IsKey(text) {
		return false
	}
	digits := 0
	for number := range strings.FieldsFuncSeq(text, func(r rune) bool { return !isDigit(r) }) {
		digits += len(number)
	}
	return digits <= maxPlainDigits && !slices.ContainsFunc(strings.FieldsFunc(text, isPunctuation), isRandomWord)
}

func isRandomWord(word string) bool {
	if len(word) < minRandomWord {
		return false
	}
	runs := strings.FieldsFunc(word, func(r rune) bool { return strings.ContainsRune("aeiouy", r) })
	return slices.ContainsFunc(runs, func(run string) bool { return len(run) > maxConsonants })
}

// isPlainUser reports whether a user name is plain. Azure writes user@server, and Oracle c##user.
func isPlainUser(user string) bool {
	return isPlain(strings.ReplaceAll(strings.ReplaceAll(user, "@", "."), "#", "."))
}

// isOptionName reports whether the text before an equals sign without a value is a name.
func isOptionName(name string) bool {
	return isPlain(name) || IsSecretName(name) || endsIn(name, userNames)
}

// isVariable reports whether text is a placeholder that was not expanded, such as ${HOST}.
func isVariable(text string) bool {
	return strings.IndexAny(text, "${") == 0 && strings.ContainsAny(text, "})") && isName(strings.Trim(text, "${}()."))
}

// isVersion reports whether text is one such as v2 or v1beta1, or a part of a date.
func isVersion(text string) bool {
	number := strings.TrimPrefix(text, "v")
	for _, stage := range []string{"alpha", "beta"} {
		number = strings.Replace(number, stage, "", 1)
	}
	return len(number) <= len("2010") && isNumber(number)
}

// isName reports whether text has only letters, digits, dashes and underscores.
func isName(text string) bool {
	return text != "" && consistsOf(text, func(r rune) bool { return !isPunctuation(r) || r == '-' || r == '_' })
}

func isNumber(text string) bool { return text != "" && consistsOf(text, isDigit) }

func consistsOf(text string, class func(rune) bool) bool {
	return strings.TrimLeftFunc(text, class) == ""
}

func isDigit(r rune) bool       { return '0' <= r && r <= '9' }
func isLower(r rune) bool       { return 'a' <= r && r <= 'z' }
func isUpper(r rune) bool       { return 'A' <= r && r <= 'Z' }
func isHex(r rune) bool         { return strings.ContainsRune("0123456789abcdefABCDEF", r) }
func isPunctuation(r rune) bool { return !isDigit(r) && !isLower(r) && !isUpper(r) }
