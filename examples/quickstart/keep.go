package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// keepRunning serves the console of one member, and calls all services until ctx ends. It records
// nothing, so it can run indefinitely.
func (r *run) keepRunning(ctx context.Context, s settings, w io.Writer) error {
	living := r.living()
	if len(living) == 0 {
		return errors.New("-keep: -chaos has killed all members")
	}
	l, err := s.network.listen(ctx)
	if err != nil {
		return fmt.Errorf("-keep: %w", err)
	}
	server := &http.Server{Handler: console.Handler(living[0].cluster, console.Options{}), ReadHeaderTimeout: 5 * time.Second}
	fmt.Fprintf(w, "\nThe faults repeat every %g s until you press Ctrl-C. Console: http://%s/\n", s.duration.Seconds(), l.Addr())

	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { _ = server.Serve(l) })
	for _, p := range living {
		for _, c := range p.clients {
			running.Go(func() {
				testbed.DriveAtRate(ctx, s.capacity*s.load/float64(s.members), func() {
					ctx, cancel := context.WithTimeout(ctx, callTimeout)
					defer cancel()
					_ = c.Call(ctx, "") // The console shows the failures.
				})
			})
		}
	}
	<-ctx.Done()
	return server.Close()
}
