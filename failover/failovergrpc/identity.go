package failovergrpc

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover/internal/startup"
)

// identity holds the arguments of grpc.WithAuthority and grpc.WithUserAgent, or empty strings.
//
// They are read from unexported fields. gRPC reveals them only to a load balancer, which does not
// exist before the first call and cannot tell an explicit authority from that of the target.
// TestRedirectedCallsKeepTheirIdentity fails if gRPC changes the fields.
type identity struct{ authority, userAgent string }

var (
	readAuthority = stringField("dopts", "authority")
	readUserAgent = stringField("dopts", "copts", "UserAgent")
)

// stringField returns a function that reads a nested field of a *grpc.ClientConn. It reads an empty
// string if there is no such field.
func stringField(path ...string) func(cc reflect.Value) string {
	t, index := reflect.TypeFor[grpc.ClientConn](), []int(nil)
	for ; len(path) > 0 && t != nil && t.Kind() == reflect.Struct; path = path[1:] {
		f, _ := t.FieldByName(path[0])
		t, index = f.Type, append(index, f.Index...)
	}
	if len(path) > 0 || t != reflect.TypeFor[string]() {
		return func(reflect.Value) string { return "" }
	}
	return func(cc reflect.Value) string { return cc.Elem().FieldByIndex(index).String() }
}

// identityOf returns the identity of a *grpc.ClientConn, or of the one behind a resolver.ClientConn.
func identityOf(client any) identity {
	cc := reflect.ValueOf(client)
	if _, ok := client.(*grpc.ClientConn); !ok && reflect.Indirect(cc).Kind() == reflect.Struct {
		cc = reflect.Indirect(cc).FieldByName("cc")
	}
	if !cc.IsValid() || cc.Type() != reflect.TypeFor[*grpc.ClientConn]() || cc.IsNil() {
		return identity{}
	}
	return identity{readAuthority(cc), strings.TrimSpace(strings.TrimSuffix(readUserAgent(cc), "grpc-go/"+grpc.Version))}
}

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
