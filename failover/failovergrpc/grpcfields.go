package failovergrpc

import (
	"reflect"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/resolver"
)

// This is the only file that reads unexported fields of grpc-go. They do not change once
// grpc.NewClient has returned, so no lock is needed. A missing field reads as empty.
// TestGRPCHasTheFields and TestRedirectedClientBlocksWithItsAuthority fail on such a version.
//
// The supported API reveals the values only to a resolver and a load balancer. These do not exist
// before the client connects, and a client may bring its own.

var (
	authorityField = findField(reflect.String, "dopts", "authority")
	userAgentField = findField(reflect.String, "dopts", "copts", "UserAgent")
	noRetryField   = findField(reflect.Bool, "dopts", "disableRetry")
)

// field is the index of a nested field of grpc.ClientConn. It is nil if the field is missing.
type field []int

func findField(kind reflect.Kind, path ...string) (index field) {
	t := reflect.TypeFor[grpc.ClientConn]()
	for _, name := range path {
		if t.Kind() != reflect.Struct {
			return nil
		}
		f, ok := t.FieldByName(name)
		if !ok || len(f.Index) > 1 { // A promoted field may be behind a nil pointer.
			return nil
		}
		t = f.Type
		index = append(index, f.Index...)
	}
	if t.Kind() != kind {
		return nil
	}
	return index
}

func (f field) read(cc reflect.Value) string {
	if f == nil || cc.IsNil() {
		return ""
	}
	return cc.Elem().FieldByIndex(f).String()
}

// disablesRetry reports whether cc was made with grpc.WithDisableRetry.
func disablesRetry(cc *grpc.ClientConn) bool {
	return noRetryField != nil && reflect.ValueOf(cc).Elem().FieldByIndex(noRetryField).Bool()
}

// canReadIdentity reports whether this version of grpc-go has the fields that identityOf reads.
func canReadIdentity() bool { return authorityField != nil && userAgentField != nil }

func identityOf(cc *grpc.ClientConn) identity { return readIdentity(reflect.ValueOf(cc)) }

// identityBehind returns the identity of the connection that has started a resolver. It is empty
// unless client has grpc-go's own type.
func identityBehind(client resolver.ClientConn) identity {
	wrapper := reflect.Indirect(reflect.ValueOf(client))
	if wrapper.Kind() != reflect.Struct || wrapper.Type().PkgPath() != reflect.TypeFor[grpc.ClientConn]().PkgPath() {
		return identity{}
	}
	f, _ := wrapper.Type().FieldByName("cc")
	if len(f.Index) != 1 || f.Type != reflect.TypeFor[*grpc.ClientConn]() {
		return identity{}
	}
	return readIdentity(wrapper.FieldByIndex(f.Index))
}

func readIdentity(cc reflect.Value) identity {
	userAgent := strings.TrimSuffix(userAgentField.read(cc), "grpc-go/"+grpc.Version)
	return identity{authorityField.read(cc), strings.TrimSpace(userAgent)}
}
