package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// fleet is the backends, the members and their calls.
type fleet struct {
	settings
	consoles [2]string // URLs of the consoles of members 1 and 2
	metrics  []string  // URLs of all members' metrics, with the exporter "prometheus"

	operator *operator
	backends []*backend
	cluster  testbed.Fleet
	members  []*member
	serving  []func() // stop the consoles
	tally    tally

	began time.Time
	stop  context.CancelFunc
	work  sync.WaitGroup
	logMu sync.Mutex
}

// start starts a fleet that makes calls until ctx ends. The caller must close the fleet, even
// after ctx has ended.
func start(ctx context.Context, s settings) (*fleet, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	f := &fleet{settings: s, began: time.Now(), stop: func() {}}
	if err := f.startParts(ctx); err != nil {
		return nil, errors.Join(err, f.close())
	}
	ctx, f.stop = context.WithCancel(ctx)
	f.traffic(ctx)
	if s.cycle {
		f.work.Go(func() { f.injectFaults(ctx) })
	}
	return f, nil
}

// startParts starts the backends, the members and the consoles.
func (f *fleet) startParts(ctx context.Context) (err error) {
	if f.operator, err = newOperator(f.key); err != nil {
		return err
	}
	for _, at := range []struct{ service, zone string }{{"payments", "a"}, {"payments", "b"}, {"search", "a"}} {
		b, err := newBackend(at.service, at.zone, f.listen)
		if err != nil {
			return err
		}
		f.backends = append(f.backends, b)
	}
	for i := range f.settings.members {
		m, err := f.newMember(ctx, i+1, []string{"a", "b"}[i%2])
		if err != nil {
			return err
		}
		f.members = append(f.members, m)
	}
	if err := f.cluster.AwaitFormation(ctx, formationTimeout); err != nil {
		if ctx.Err() != nil {
			return err
		}
		f.logf("some members have not found all others; starting anyway")
	}
	return f.serveConsoles()
}

// formationTimeout limits the wait for the members to find each other.
const formationTimeout = 10 * time.Second

// logIncident logs an incident record, if it is from a member with a console.
func (f *fleet) logIncident(member int, r gossip.Incident) {
	if member > len(f.consoles) {
		return
	}
	f.logf("member %d recorded %s", member, describeIncident(&r))
}

// describeIncident names the culprit of an incident, and counts the recording member's calls.
func describeIncident(r *gossip.Incident) string {
	what := fmt.Sprintf("an incident of %s (%s)", cmp.Or(r.RootCause.LookAt, r.Endpoint), r.Lasted())
	switch {
	case r.Calls == inspect.IncidentCalls{}:
		return what + ", which did not affect its own calls"
	case r.Shadow:
		return fmt.Sprintf("%s in shadow mode: %d of its %d first attempts would have been rejected, and %d of those succeeded",
			what, r.Would.Refuse.OK+r.Would.Refuse.Failed, r.Calls.Wanted, r.Would.Refuse.OK)
	}
	return fmt.Sprintf("%s: %d of its %d first attempts were rejected, and %d attempts failed", what, r.Calls.Refused, r.Calls.Wanted, r.Calls.Failed)
}

// logf writes a line to the log, with the time since the start.
func (f *fleet) logf(format string, args ...any) {
	f.logMu.Lock()
	defer f.logMu.Unlock()
	fmt.Fprintf(f.log, "%6.1f s  %s\n", time.Since(f.began).Seconds(), fmt.Sprintf(format, args...))
}

// close stops the calls, the consoles, the members and the backends.
func (f *fleet) close() error {
	f.stop()
	f.work.Wait()
	for _, end := range f.serving {
		end()
	}
	err := testbed.CloseAll(f.members, (*member).close)
	for _, b := range f.backends {
		b.server.Close()
	}
	return err
}
