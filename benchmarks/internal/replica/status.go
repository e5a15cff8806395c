package main

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
)

// status is one line of the output. This program is also built with the last release, so it takes the
// details from the console's JSON, which is the same there.
type status struct {
	callStats
	Addr      string            `json:"addr"`
	Health    object            `json:"health"`
	Endpoints []object          `json:"endpoints"` // without those of -extra-services
	Overrides []gossip.Override `json:"overrides"`
	Console   string            `json:"console"` // URL
	Sharing   int               `json:"sharing"` // members that share the quota, according to its aggregators
}

type object map[string]json.RawMessage

func (r *replica) printStatus() error {
	m := r.member
	s := status{callStats: r.traffic.snapshot(), Console: r.console, Addr: m.Addr(), Overrides: m.Overrides()}
	api := console.Handler(m, console.Options{})
	if err := errors.Join(readAPI(api, "health", &s.Health), readAPI(api, "endpoints", &s.Endpoints)); err != nil {
		return err
	}
	s.Endpoints = slices.DeleteFunc(s.Endpoints, func(e object) bool {
		var service string
		return json.Unmarshal(e["service"], &service) != nil || !slices.Contains(commaList(r.services), service)
	})
	if r.quota != nil {
		if q := r.quota.Explain(); q.By.String() == "stewards" {
			s.Sharing = q.Live
		}
	}
	return json.NewEncoder(os.Stdout).Encode(s)
}

func readAPI(api http.Handler, name string, into any) error {
	w := httptest.NewRecorder()
	api.ServeHTTP(w, httptest.NewRequestWithContext(context.Background(), http.MethodGet, "http://127.0.0.1/api/v1/"+name, nil))
	return json.Unmarshal(w.Body.Bytes(), into)
}
