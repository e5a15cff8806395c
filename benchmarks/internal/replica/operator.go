package main

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"net/http"
	"os"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	author           = "ann"
	overrideLifetime = 10 * time.Minute
)

func readOperatorKey(file string) (ed25519.PrivateKey, error) {
	pem, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return gossip.ParseOperatorPrivate(pem)
}

// startConsole serves the console on loopback until the process exits.
func (r *replica) startConsole(ctx context.Context) error {
	handler := console.Handler(r.member, console.Options{
		Authorize: func(*http.Request) (string, error) { return author, nil },
	})
	s := &testbed.Server{Middleware: func(http.Handler) http.Handler { return handler }}
	err := s.Start(ctx)
	r.console = s.URL()
	return err
}

func (r *replica) order(kind, service string) error {
	now := time.Now()
	o := gossip.Override{Service: service, Author: author, Reason: "test", Issued: now, Expires: now.Add(overrideLifetime)}
	if err := o.Kind.UnmarshalText([]byte(kind)); err != nil {
		return err
	}
	return r.place(o)
}

func (r *replica) revoke(service string) error {
	err := fmt.Errorf("this member has no override of %s", service)
	for _, o := range r.member.Overrides() {
		if o.Service != service {
			continue
		}
		if err = r.place(o.Revocation(author, "end of test", time.Now())); err != nil {
			break
		}
	}
	return err
}

func (r *replica) place(o gossip.Override) error {
	signed, err := gossip.SignOverride(r.operator, r.cluster, o)
	if err != nil {
		return err
	}
	_, err = r.member.PlaceOverride(signed)
	return err
}
