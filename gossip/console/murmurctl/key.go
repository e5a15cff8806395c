package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"os"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/internal/keychain"
)

func keygen(_ context.Context, args []string, out, errs io.Writer) error {
	f := newFlags("keygen", errs)
	file := f.requiredString("out", "file to write the private key to; it must not exist yet")
	if err := f.parse(args); err != nil {
		return err
	}
	pub, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	w, err := os.OpenFile(*file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := pem.Encode(w, &pem.Block{Type: "PRIVATE KEY", Bytes: der}); err != nil {
		return fmt.Errorf("%w; delete %s, which is incomplete, before you try again", err, *file)
	}
	if err := w.Close(); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(out, base64.StdEncoding.EncodeToString(pub)); err != nil {
		return fmt.Errorf("%w; the private key is in %s, and murmurctl public -key %s prints the public key", err, *file, *file)
	}
	fmt.Fprintf(errs, "The private key is in %s. The line above is the public key: add it to gossip.Config.Operators of all members.\n", *file)
	return nil
}

func public(_ context.Context, args []string, out, errs io.Writer) error {
	f := newFlags("public", errs)
	file := f.requiredString("key", "file of the operator's private key")
	if err := f.parse(args); err != nil {
		return err
	}
	key, err := privateKey(*file, errs)
	if err != nil {
		return err
	}
	fmt.Fprintln(out, base64.StdEncoding.EncodeToString(key.Public().(ed25519.PublicKey)))
	return nil
}

// readSecret reads a key file, and writes a warning to notes if the file is world-readable.
func readSecret(file string, notes io.Writer) ([]byte, error) {
	b, exposed, err := keychain.ReadFile(file)
	if exposed {
		printNote(notes, "every user of this host can read "+file+"; let only its owner read it, with chmod 600")
	}
	return b, err
}

func privateKey(file string, notes io.Writer) (ed25519.PrivateKey, error) {
	b, err := readSecret(file, notes)
	if err != nil {
		return nil, err
	}
	return gossip.ParseOperatorPrivate(keyText(b))
}
