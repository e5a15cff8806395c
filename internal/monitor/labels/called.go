package labels

import (
	"regexp"
	"strings"
	"sync"
)

// called has what DNS calls the hosts and pods at some addresses.
var called struct {
	sync.Mutex
	names map[string]string
}

const mostCalled = 4096 // names; one that looks up more begins anew

// numbers is a name that Kubernetes makes of an address, or of a hash, where a pod has none.
var numbers = regexp.MustCompile("^([0-9]+(-[0-9]+)+|[0-9a-f]{0,4}(-[0-9a-f]{0,4}){2,}|[0-9a-f]{12,})$")

// Call says by which name of a host DNS leads to an address.
func Call(address, host string) {
	name, _, _ := strings.Cut(host, ".")
	if numbers.MatchString(name) {
		return
	}
	called.Lock()
	defer called.Unlock()
	if called.names == nil || len(called.names) >= mostCalled {
		called.names = map[string]string{}
	}
	called.names[address] = name
}

// Called returns what people call the host or pod at an address, or "" if DNS has not said.
func Called(address string) string {
	called.Lock()
	defer called.Unlock()
	return called.names[address]
}
