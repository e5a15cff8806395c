package override

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

const (
	keyIDSize = 8
	overhead  = keyIDSize + ed25519.SignatureSize

	// MaxLife is how long an override can be in force. Every revocation lasts as long.
	MaxLife = inspect.MaxOverrideLife
	// Skew is how far the clocks of members and operators may differ.
	Skew = time.Minute
	// MaxSigned is the largest size of a signed override in bytes.
	MaxSigned = 800
)

type keyID [keyIDSize]byte

func idOf(key ed25519.PublicKey) (id keyID) {
	sum := sha256.Sum256(key)
	copy(id[:], sum[:])
	return id
}

// KeyName returns the value of Override.Key for overrides that are signed with this operator key.
func KeyName(key ed25519.PublicKey) string {
	id := idOf(key)
	return hex.EncodeToString(id[:])
}

// NewID returns a random ID for a new override.
func NewID() string {
	var b [16]byte
	rand.Read(b[:])
	return hex.EncodeToString(b[:])
}

// check returns all problems of an override in one error. If known is set, a kind from a later
// release is a problem too.
func check(o *inspect.Override, known bool) error {
	var errs []error
	fault := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if o.Kind == 0 || known && !o.Kind.Known() {
		fault("Kind is none of those that this version knows: %s", model.OverrideKinds())
	}
	if err := coord.CheckName(o.Service); err != nil {
		fault("Service %w", err)
	}
	switch {
	case o.Endpoint != "" && model.ForbidsEndpoint(o.Kind):
		fault("Endpoint must be empty; an override of kind %s covers a whole service, or all of them if Service is %q", o.Kind, model.AllServices)
	case o.Endpoint != "":
		if err := coord.CheckPrivateName(o.Endpoint); err != nil {
			fault("Endpoint %w", err)
		}
	case model.NeedsEndpoint(o.Kind):
		fault("Endpoint is empty; an override of kind %s must name one", o.Kind)
	}
	action := "placed"
	if o.Revoked {
		action = "revoked"
	}
	text := func(what, s string, limit int) {
		switch {
		case strings.TrimSpace(s) == "":
			fault("%s is empty; others must be able to see who %s this override and why", what, action)
		case len(s) > limit:
			fault("%s is %d bytes long; the limit is %d", what, len(s), limit)
		case !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl):
			fault("%s must be valid UTF-8 without line breaks, tabs or other control characters", what)
		}
	}
	switch {
	case o.Version == 0:
		fault("Version is 0, but ID is set; leave ID empty for a new override, or give a higher Version than that of the override to replace or revoke")
	case o.Version == math.MaxUint64 && !o.Revoked:
		fault("Version is the largest there is, so the override could never be revoked")
	}
	text("Author", o.Author, wire.MaxAuthor)
	text("Reason", o.Reason, wire.MaxReason)
	if life := o.Expires.Sub(o.Issued); life <= 0 || life > MaxLife {
		fault("Expires is %v after Issued; an override lasts more than 0 and at most %v (both times must be set)", life, MaxLife)
	} else if o.Revoked && life < MaxLife {
		fault("Expires is %v after Issued; a revocation must last %v, as one made by Override.Revocation does", life, MaxLife)
	}
	return errors.Join(errs...)
}

// Sign signs an override for a cluster. An override without an ID is new; it gets an ID and
// version 1. If its kind is unknown to this release, it can only be revoked.
func Sign(key ed25519.PrivateKey, cluster string, o inspect.Override) ([]byte, error) {
	if len(key) != ed25519.PrivateKeySize {
		return nil, fmt.Errorf("the key has %d bytes; an ed25519 private key has %d; gossip.ParseOperatorPrivate reads one from PEM", len(key), ed25519.PrivateKeySize)
	}
	if o.ID == "" {
		o.ID = NewID()
		o.Version = 1
	}
	if err := check(&o, !o.Revoked); err != nil {
		return nil, err
	}
	body, err := wire.AppendOverrideBody(nil, &o)
	if err != nil {
		return nil, err
	}
	return Sealed(key, cluster, body), nil
}

// Sealed prepends the key ID and the signature to an override body that package wire has encoded.
func Sealed(key ed25519.PrivateKey, cluster string, body []byte) []byte {
	id := idOf(key.Public().(ed25519.PublicKey))
	return slices.Concat(id[:], ed25519.Sign(key, signedText(cluster, body)), body)
}

// signedText returns the bytes that the signature covers. They start with a domain separator and
// the name of the cluster.
func signedText(cluster string, body []byte) []byte {
	b := []byte("murmuration override 1\x00")
	b = binary.AppendUvarint(b, uint64(len(cluster)))
	b = append(b, cluster...)
	return append(b, body...)
}
