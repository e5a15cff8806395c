package gossip

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

func (c *cluster) SetKeys(keys [][]byte) error {
	if c.keys == nil {
		if len(keys) == 0 {
			return nil
		}
		return &ConfigError{"Keys", "cannot be set while this member runs, because it was started without any and does not encrypt; restart all members with keys"}
	}
	if len(keys) == 0 {
		return &ConfigError{"Keys", "cannot be removed while this member runs, so it keeps those that it has; if there should be keys, check where they come from, otherwise restart all members without any"}
	}
	if faults := keyFaults(keys); len(faults) > 0 {
		return errors.Join(faults...)
	}
	own := normalizeKeys(keys) // the caller may change its slices
	if c.keys.Set(clock.Now(), own) {
		c.cfg.Logger.Info("gossip: encryption keys replaced", "keys", len(own))
		c.metadataChanged()
	}
	return nil
}

func (c *cluster) SetOperators(operators []ed25519.PublicKey) error {
	if faults := operatorFaults(operators); len(faults) > 0 {
		return errors.Join(faults...)
	}
	c.overrides.setOperators(operators)
	return nil
}

// chooseKey selects the encryption key according to the keys that the live members hold.
func (d *driver) chooseKey(now time.Duration) {
	if d.c.keys.Choose(now) {
		d.c.metadataChanged()
	}
}

// ParseOperator reads an operator's public key, for Config.Operators. It accepts the 32 bytes in
// base64, as murmurctl prints them, and a PEM block of PKIX, as openssl writes it.
func ParseOperator(s string) (ed25519.PublicKey, error) {
	s = textutil.TrimSpace(s)
	if block, _ := pem.Decode([]byte(s)); block != nil {
		key, err := x509.ParsePKIXPublicKey(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("gossip: this PEM block is not an operator's public key; murmurctl public prints that: %w", err)
		}
		if k, ok := key.(ed25519.PublicKey); ok {
			return k, nil
		}
		return nil, fmt.Errorf("gossip: this is a %T, not an operator's public key; murmurctl public prints that", key)
	}
	b, err := base64.StdEncoding.DecodeString(s)
	if err != nil || len(b) != ed25519.PublicKeySize {
		return nil, fmt.Errorf("gossip: operator's public key is neither %d bytes in base64 nor PEM; murmurctl public prints it", ed25519.PublicKeySize)
	}
	return b, nil
}

// ParseOperatorPrivate reads an operator's private key from a PEM block of PKCS #8, as murmurctl and
// openssl write it. Keep this key secret.
func ParseOperatorPrivate(pemText []byte) (ed25519.PrivateKey, error) {
	block, _ := pem.Decode([]byte(textutil.TrimSpace(string(pemText))))
	if block == nil {
		return nil, errors.New("gossip: operator's private key is not PEM; use the file that murmurctl keygen has written")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, errors.New("gossip: operator's private key is encrypted, or not PKCS #8; use the file that murmurctl keygen has written, or decrypt yours with openssl pkey") // err is left out because it may quote the key
	}
	if k, ok := key.(ed25519.PrivateKey); ok {
		return k, nil
	}
	return nil, fmt.Errorf("gossip: the operator's private key is not an ed25519 key (it is a %T); use the file that murmurctl keygen has written", key)
}
