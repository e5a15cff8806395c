// Package fallback is a small service whose tests show how to test code that uses Murmuration. They
// run in virtual time and open no socket, so an outage of any length takes milliseconds:
//
//	go test -v ./examples/fallback
package fallback

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// Shop calls a catalog service.
type Shop struct {
	catalog *failover.Group
	client  *http.Client
}

// NewShop returns a shop that calls the catalog through base. Both arguments may be nil. Each shop
// has its own group, because tests would share the breakers of a group in a global variable.
func NewShop(cluster failover.Cluster, base http.RoundTripper) (*Shop, error) {
	catalog, err := failover.New("catalog", failover.Config{
		Cluster: cluster, Endpoints: []failover.Endpoint{{Name: "primary", URL: "https://catalog.example"}},
	})
	if err != nil {
		return nil, err
	}
	return &Shop{catalog, &http.Client{Transport: failoverhttp.NewTransport(catalog, base)}}, nil
}

// Close releases the shop's group.
func (s *Shop) Close() error { return s.catalog.Close() }

// Price has no fallback, so it waits through a short outage.
func (s *Shop) Price(ctx context.Context) (string, error) { return s.get(ctx, "/price") }

// Suggestion returns a fallback, and does not wait for the catalog to recover.
func (s *Shop) Suggestion(ctx context.Context) string {
	item, err := s.get(retry.WithFailFast(ctx), "/suggestion")
	if err != nil {
		return "bestseller"
	}
	return item
}

func (s *Shop) get(ctx context.Context, path string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://catalog"+path, nil)
	if err != nil {
		return "", err
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return "", err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("the catalog responded with %s", resp.Status)
	}
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}
