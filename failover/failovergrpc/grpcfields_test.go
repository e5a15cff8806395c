package failovergrpc

import (
	"reflect"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
)

func namedClient(t *testing.T) *grpc.ClientConn {
	cc, err := grpc.NewClient("passthrough:///nobody", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithAuthority("api.test"), grpc.WithUserAgent("sdk/1"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cc.Close() })
	return cc
}

func TestGRPCHasTheFields(t *testing.T) {
	if got := identityOf(namedClient(t)); got != (identity{"api.test", "sdk/1"}) {
		t.Errorf("got %+v; adapt grpcfields.go to grpc-go %s", got, grpc.Version)
	}
}

func TestMissingFieldReadsAsEmpty(t *testing.T) {
	cc := reflect.ValueOf(namedClient(t))
	for _, path := range [][]string{{"renamed", "authority"}, {"dopts", "renamed"}, {"dopts"}, {"dopts", "authority", "deeper"}} {
		if got := findField(reflect.String, path...).read(cc); got != "" {
			t.Errorf("%v: got %q", path, got)
		}
	}
}

func TestFieldsOfOtherTypesAreNotRead(t *testing.T) {
	type wrapper struct {
		resolver.ClientConn
		cc *grpc.ClientConn
	}
	for _, client := range []resolver.ClientConn{nil, (*wrapper)(nil), &wrapper{cc: namedClient(t)}} {
		if got := identityBehind(client); got != (identity{}) {
			t.Errorf("%T: got %+v", client, got)
		}
	}
}
