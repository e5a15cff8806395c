package override

import (
	"crypto/ed25519"
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// forced signs an override that Sign would refuse, with unknown fields at its end.
func forced(t testing.TB, k ed25519.PrivateKey, o inspect.Override, fields ...byte) []byte {
	t.Helper()
	o.ID, o.Version = NewID(), 1
	return forcedAs(t, k, o, fields...)
}

// forcedAs is forced with a given ID and version.
func forcedAs(t testing.TB, k ed25519.PrivateKey, o inspect.Override, fields ...byte) []byte {
	t.Helper()
	b, err := wire.AppendOverrideBody(nil, &o)
	if err != nil {
		t.Fatal(err)
	}
	return Sealed(k, "shop", append(b, fields...))
}
