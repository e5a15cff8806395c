//go:build noredis

package main

import (
	"errors"
	"net/http"
)

// newRedisLimiter fails. program.Build sets the tag noredis because it builds the replica within
// the library's module, which does not depend on a Redis client.
func newRedisLimiter(*settings, http.RoundTripper) (http.RoundTripper, error) {
	return nil, errors.New("this replica was built without Redis")
}
