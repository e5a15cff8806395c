package discovery

import (
	"context"
	"os"
	"strings"

	"github.com/murmuration-go/murmuration/failover"
)

// fromFile reads a file with the URL of an endpoint in each line. The file is authoritative, so
// replace it by a rename: a half-written file would remove endpoints until the next lookup.
func fromFile(path string) failover.Resolver {
	return failover.Authoritative(failover.ResolverFunc(func(context.Context) (list []failover.Endpoint, err error) {
		text, err := os.ReadFile(path)
		for line := range strings.Lines(strings.TrimPrefix(string(text), "\ufeff")) { // a byte-order mark
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
				list = append(list, failover.Endpoint{URL: line})
			}
		}
		return list, err
	}))
}
