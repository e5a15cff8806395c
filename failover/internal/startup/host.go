package startup

import (
	"fmt"
	"net/netip"
	"strings"
)

// CheckHost returns an error if a host, given without its port, has a character that is left from a
// template, from quotes or from a list. It does not require a valid DNS name, because a custom
// dialler or resolver may accept others.
func CheckHost(host string) error {
	if _, err := netip.ParseAddr(host); err == nil {
		return nil
	}
	for _, r := range host {
		if strings.ContainsRune("$%(){}<>*\"'`“”‘’,;|=\\", r) {
			return fmt.Errorf("has %q in its host; expand any variable, remove any quotes, and give each endpoint one address", r)
		}
	}
	return nil
}
