package failovergrpc

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover/internal/startup"
)

// identity holds the arguments of grpc.WithAuthority and grpc.WithUserAgent, or empty strings.
type identity struct{ authority, userAgent string }

var errUnreadableIdentity = errors.New("they cannot be read with grpc-go " + grpc.Version + "; pass them to failovergrpc.NewClient")

// identityWith returns the identity that dial options give a connection. ok is false if they
// contradict each other, as an authority and the server name of the credentials can.
func identityWith(opts []grpc.DialOption) (_ identity, ok bool) {
	cc, err := grpc.NewClient("passthrough:///nobody", opts...)
	if err != nil {
		return identity{}, false
	}
	_ = cc.Close()
	return identityOf(cc), true
}

// maxIdentities limits how many identities of clients a Conn remembers.
const maxIdentities = 64

// adopt gives the links those parts of a redirected client's identity that they do not have yet.
func (c *Conn) adopt(id identity) {
	if id == (identity{}) || c.identities.All()[id] {
		return
	}
	conflict := false
	c.identities.Update(func(seen map[identity]bool) {
		if len(seen) == maxIdentities {
			clear(seen)
		}
		conflict = !seen[id] && !c.links.adopt(id)
		seen[id] = true
	})
	if conflict {
		startup.LogError(c.group, "failovergrpc: calls to "+c.group.Service()+" ignore a client's WithAuthority",
			fmt.Errorf("the Conn already has an authority or a TLS server name other than %q; give this client a Conn of its own", id.authority))
	}
}

// adopt implements Conn.adopt. It returns false if the links cannot have the authority of id.
func (ls *links) adopt(id identity) bool {
	ls.mu.Lock()
	opts := slices.Clip(ls.opts)
	ls.mu.Unlock()
	own, _ := identityWith(opts)
	var added []grpc.DialOption
	if own.userAgent == "" && id.userAgent != "" {
		added = append(added, grpc.WithUserAgent(id.userAgent))
	}
	ok := id.authority == "" || id.authority == own.authority
	if !ok && own.authority == "" {
		authority := grpc.WithAuthority(id.authority)
		if _, ok = identityWith(append(opts, authority)); ok {
			added = append(added, authority)
		}
	}
	if len(added) > 0 {
		ls.addOptions(added...)
	}
	return ok
}
