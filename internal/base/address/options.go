package address

import (
	"iter"
	"strings"
)

// option is a name=value pair, or text that is no pair. The lead and the value of all options,
// joined, are the text of their list.
type option struct {
	lead  string // the separator, the name and the equals sign
	name  string // empty if it is no pair
	value string
}

func (o option) isCredential() bool { return endsIn(o.name, userNames) || IsSecretName(o.name) }

const separators = "?#&;,/(): \t\r\n"

// options splits a query or a connection string.
func options(text string) iter.Seq[option] {
	return func(yield func(option) bool) {
		for rest := text; rest != ""; {
			o := firstOption(rest)
			if !yield(o) {
				return
			}
			rest = rest[len(o.lead)+len(o.value):]
		}
	}
}

func firstOption(text string) option {
	rest := strings.TrimLeft(text, separators)
	separator := text[:len(text)-len(rest)]
	if !beginsWithPair(rest) {
		return option{lead: separator, value: rest[:indexAny(rest, "?#&;, ")]}
	}
	name, rest, _ := strings.Cut(rest, "=")
	rest = strings.TrimLeft(rest, " ")
	end := valueEnd(rest, "?#&;,( \t\r\n")
	if IsSecretName(name) {
		end = secretEnd(rest, separator)
	}
	return option{lead: text[:len(text)-len(rest)], name: name, value: rest[:end]}
}

// valueEnd returns the index of the first of the given separators that another pair follows.
func valueEnd(text, separators string) int {
	for i := range len(text) {
		if strings.IndexByte(separators, text[i]) >= 0 && beginsWithPair(text[i+1:]) {
			return i
		}
	}
	return len(text)
}

// secretEnd returns the length of a secret value. That may be quoted, and may contain any separator
// except for the one that its list uses.
func secretEnd(text, separator string) int {
	quoted := quoteEnd(text)
	switch {
	case strings.ContainsAny(separator, "?&"):
		separator = "&"
	case separator != "":
		separator = separator[:1]
	case strings.Contains(text, ";"):
		separator = ";"
	default:
		separator = " "
	}
	return quoted + valueEnd(text[quoted:], separator)
}

// quoteEnd returns the length of the text in quotes or braces with which text begins, or 0. A quote
// within it is doubled, or follows a backslash.
func quoteEnd(text string) int {
	if indexAny(text, `'"{`) > 0 || text == "" {
		return 0
	}
	closing := text[0]
	if closing == '{' {
		closing = '}'
	}
	for i := 1; i < len(text)-1; i++ {
		switch {
		case text[i] == '\\', text[i] == closing && text[i+1] == closing:
			i++
		case text[i] == closing:
			return i + 1
		}
	}
	return len(text)
}

// maxOptionName limits the search for an equals sign, so that parsing takes linear time.
const maxOptionName = 64

// beginsWithPair reports whether text begins with a name and an equals sign. The name may have
// spaces, as in "User Id".
func beginsWithPair(text string) bool {
	name, _, found := strings.Cut(text[:min(len(text), maxOptionName)], "=")
	return found && strings.TrimSpace(name) != "" && !strings.ContainsAny(name, "?#&;,/():@")
}
