package failovergrpc

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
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
		if !seen[id] {
			conflict = !c.links.adopt(id)
		}
		seen[id] = true
	})
	if conflict {
		access.To(c.group).LogError("failovergrpc: calls to "+c.group.Service()+" ignore a client's WithAuthority",
			fmt.Errorf("the Conn already has an authority or a TLS server name other than %q; give this client a Conn of its own", id.authority))
	}
}

// adopt implements Conn.adopt. It returns false if the links cannot have the authority of id.
func (ls *links) adopt(id identity) bool {
	ls.mu.Lock()
	opts := ls.options(serverName{})
	ls.mu.Unlock()
	own, _ := identityWith(opts)
	if own.userAgent == "" && id.userAgent != "" {
		ls.addOptions(grpc.WithUserAgent(id.userAgent))
	}
	if id.authority == "" || id.authority == own.authority {
		return true
	}
	if own.authority != "" {
		return false
	}
	if _, ok := identityWith(append(opts, grpc.WithAuthority(id.authority))); !ok {
		return false
	}
	ls.mu.Lock()
	ls.authority = id.authority
	ls.mu.Unlock()
	ls.renewAll()
	return true
}

// options returns the dial options for a link with the given name. The caller holds ls.mu.
func (ls *links) options(name serverName) []grpc.DialOption {
	opts := slices.Clip(ls.opts)
	if name.own || ls.authority == "" {
		return opts
	}
	return append(opts, grpc.WithAuthority(ls.authority))
}

// logRename reports that an endpoint has rejected the authority of a client.
func (c *Conn) logRename(endpoint string, cause error) {
	access.To(c.group).LogError("failovergrpc: an endpoint of "+c.group.Service()+" rejects a client's WithAuthority",
		fmt.Errorf("%q is dialed with its own name instead; to forbid that, pass WithAuthority to failovergrpc.NewClient: %w", publicname.Of("", endpoint), cause))
}
