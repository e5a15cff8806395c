package main

import (
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	consolePath = "/debug/murmuration/"
	metricsPath = "/metrics"
)

// serveConsoles serves the consoles of members 1 and 2, the second one at a free port. Two consoles
// show that an override placed at one member takes effect at the other a moment later. With the
// exporter "prometheus" every member also serves its metrics, on the same port as a pod would.
func (f *fleet) serveConsoles() error {
	host, _, err := net.SplitHostPort(f.console)
	if err != nil {
		return err
	}
	at := f.console
	for i, m := range f.members {
		mux := http.NewServeMux()
		if m.providers.page != nil {
			mux.Handle(metricsPath, m.providers.page)
		} else if i >= len(f.consoles) {
			break
		}
		l, err := f.listen(at)
		if err != nil {
			return fmt.Errorf("-console: %w", err)
		}
		if i < len(f.consoles) {
			mux.Handle(consolePath, f.operator.console(m.cluster))
			f.consoles[i] = "http://" + l.Addr().String() + consolePath
			f.logf("console of member %d: %s", m.number, f.consoles[i])
		}
		if m.providers.page != nil {
			f.metrics = append(f.metrics, "http://"+l.Addr().String()+metricsPath)
			f.logf("metrics of member %d: %s", m.number, f.metrics[i])
		}
		server := &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
		done := testbed.Go(func() { _ = server.Serve(l) })
		f.serving = append(f.serving, func() { _ = server.Close(); <-done })
		at = net.JoinHostPort(host, "0")
	}
	f.operator.logUsage(f)
	return nil
}

func (o *operator) console(c *gossip.Cluster) http.Handler {
	return console.Handler(c, console.Options{
		Logger:    slog.New(slog.DiscardHandler),
		Authorize: console.Bearer(map[string]string{"you": o.token}), Signer: o.key,
	})
}
