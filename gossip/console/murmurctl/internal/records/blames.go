package records

import (
	"errors"
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/inspect"
)

// parseBlames parses a []model.Blame as fmt prints it in a text log, such as "[payments > ledger
// (41) none of its calls (3)]".
func parseBlames(text string) (all []inspect.Blame, err error) {
	rest, begins := strings.CutPrefix(text, "[")
	rest, ends := strings.CutSuffix(rest, "]")
	if !begins || !ends {
		return nil, errBlames
	}
	for rest != "" {
		var b inspect.Blame
		for more := true; more; {
			var name string
			if quoted, err := strconv.QuotedPrefix(rest); err == nil && quoted[0] == '"' {
				name, _ = strconv.Unquote(quoted)
				rest = rest[len(quoted):]
			} else {
				end := strings.Index(rest, " (")
				if next := strings.Index(rest, inspect.ChainSeparator); next >= 0 && next < end {
					end = next
				}
				if end < 0 {
					return nil, errBlames
				}
				name, rest = rest[:end], rest[end:]
				if name == noneOfItsCalls {
					break
				}
			}
			b.Services = append(b.Services, name)
			rest, more = strings.CutPrefix(rest, inspect.ChainSeparator)
		}
		count, after, found := strings.Cut(rest, ")")
		if b.Responses, err = strconv.ParseUint(strings.TrimPrefix(count, " ("), 10, 64); err != nil || !found {
			return nil, errBlames
		}
		all = append(all, b)
		rest = strings.TrimPrefix(after, " ")
	}
	return all, nil
}

var errBlames = errors.New("not a list such as [payments > ledger (41) none of its calls (3)]")

// noneOfItsCalls is what logs of all releases have in place of an empty cause chain; see inspect.Blame.String.
const noneOfItsCalls = "none of its calls"
