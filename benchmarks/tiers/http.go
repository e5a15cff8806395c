//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"
)

func newHTTPTransport() *http.Transport { return &http.Transport{MaxIdleConnsPerHost: 100} }

// remoteHTTP returns the dependency at the given addresses, of which the key selects one.
func remoteHTTP(via http.RoundTripper, addrs ...string) dependency {
	client := &http.Client{Transport: via}
	return func(ctx context.Context, method string, key int64) error {
		url := fmt.Sprintf("http://%s%s?%d", addrs[int(key)%len(addrs)], method, key)
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	}
}

// newHandler is newService for HTTP.
func newHandler(work time.Duration, next dependency) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithTimeout(r.Context(), costDeadline)
		defer cancel()
		key, _ := strconv.ParseInt(r.URL.RawQuery, 10, 64)
		compute(work / 2)
		if err := next(ctx, r.URL.Path, key); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		compute(work / 2)
		_, _ = io.WriteString(w, "ok")
	}
}
