// Command quickstart is the demo: it compares how clients recover from a stall of their server with
// plain retries, with a circuit breaker, and with Murmuration. For a program to copy, see
// examples/replica.
//
// Twelve clients call a real HTTP server on loopback. The server has a bounded capacity and an
// unbounded queue, and 2 s after the start it stalls for 3 s. Five strategies send the same traffic
// concurrently, each to its own server:
//
//   - plain retries
//   - retries with a gobreaker in each client, with gobreaker's defaults
//   - the same, tuned for short outages: the breaker opens when half of 20 calls fail, for 10 s or
//     as set by -open
//   - Murmuration without a cluster
//   - Murmuration with a gossip cluster
//
// Run it from the root of the repository:
//
//	go run ./examples/quickstart
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// The indexes of the strategies in the results.
const (
	withRetries = iota
	withBreaker
	withShortBreaker
	withoutCluster
	withCluster
)

// maxLagMS is the scheduling delay, in milliseconds, above which the results are unreliable.
const maxLagMS = 250

func main() {
	s := settings{}
	flag.IntVar(&s.members, "members", 12, "number of clients for each strategy")
	flag.DurationVar(&s.duration, "duration", 45*time.Second, "how long to run; the last calls are made 5 s before the end")
	flag.DurationVar(&s.stall, "stall", 6*time.Second, "how long the server stalls")
	flag.DurationVar(&s.open, "open", 10*time.Second, "how long gobreakers that are tuned for short outages stay open")
	flag.Float64Var(&s.capacity, "capacity", 80, "requests per second that each server can handle")
	flag.Float64Var(&s.load, "load", .8, "first attempts, as a share of the capacity")
	flag.Uint64Var(&s.seed, "seed", 1, "seed of the traffic: the same seed gives the same calls at the same times")
	brief := flag.Bool("brief", true, "stall for 3 s of 30 s, which shows the difference within ten seconds; -stall and -duration turn this off")
	asJSON := flag.Bool("json", false, "print one JSON object instead of a table")
	kinds := flag.String("chaos", "", "what happens to the cluster in the middle of the stall: kill-member, kill-steward (an aggregator), join (comma-separated)")
	flag.Parse()
	flag.Visit(func(f *flag.Flag) { *brief = *brief && f.Name != "stall" && f.Name != "duration" })
	if *brief {
		s.stall, s.duration = 3*time.Second, 30*time.Second
	}
	if *kinds != "" {
		s.chaos = strings.Split(*kinds, ",")
	}
	s.stallAt = 2 * time.Second

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	results, err := incident(ctx, s, &progress{os.Stderr, progressInterval})
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "quickstart:", err)
		os.Exit(1)
	}
	if *asJSON {
		_ = json.NewEncoder(os.Stdout).Encode(report(results, s))
		return
	}
	table(os.Stdout, results, s)
}

// report returns what -json prints. Scripts rely on the indexes of the four "runs", so the run
// without a cluster has a separate key.
func report(results []result, s settings) map[string]any {
	return map[string]any{
		"scenario": "stall", "members": s.members, "seed": s.seed,
		"stall_s": s.stall.Seconds(), "open_s": s.open.Seconds(), "duration_s": s.duration.Seconds(),
		"capacity": s.capacity, "load": s.load,
		"runs":            []result{results[withRetries], results[withBreaker], results[withShortBreaker], results[withCluster]},
		"without_cluster": results[withoutCluster],
	}
}

func (s settings) check() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if s.members < 1 || s.members > 200 {
		bad("-members is %d; it must be from 1 to 200", s.members)
	}
	if s.stall <= 0 {
		bad("-stall is %v; it must be above 0", s.stall)
	}
	if s.open <= 0 {
		bad("-open is %v; it must be above 0", s.open)
	}
	if least := s.stallAt + s.stall + 11*time.Second; s.duration < least {
		bad("-duration is %v; with a stall of %v that begins at %v it must be at least %v, to show what follows", s.duration, s.stall, s.stallAt, least)
	}
	if !(s.capacity >= 1 && s.capacity <= 5000) {
		bad("-capacity is %v; it must be from 1 to 5000", s.capacity)
	}
	if !(s.load > 0 && s.load <= 2) {
		bad("-load is %v; it must be above 0 and at most 2", s.load)
	}
	return errors.Join(append(errs, checkChaos(s.chaos))...)
}

// strategies returns a run for each strategy. The runs are not prepared yet.
func strategies(s settings) []*run {
	plain := func(b *gobreaker.Settings) func(context.Context, *run) (client, error) {
		return func(_ context.Context, r *run) (client, error) { return newPlainClient(r.server.URL(), b) }
	}
	return []*run{
		withRetries: {
			name: "retries", title: "retries", newClient: plain(nil),
			about: "each client retries up to three times, with backoff",
		},
		withBreaker: {
			name: "gobreaker, default", title: "gobreaker", newClient: plain(&gobreaker.Settings{}),
			about: "the same, and each client has a circuit breaker",
		},
		withShortBreaker: {
			name: fmt.Sprintf("gobreaker %v, our rule", s.open), title: fmt.Sprintf("gobreaker %g s", s.open.Seconds()),
			newClient: plain(shortOutageSettings(s.open)),
			about:     fmt.Sprintf("the same, but it opens for %g s instead of a minute", s.open.Seconds()),
		},
		withoutCluster: {
			name: "murmuration, no cluster", title: "murmuration", newClient: newStandalone,
			about: "each client has an adaptive concurrency limit and a retry budget",
		},
		withCluster: {
			name: "murmuration", title: "as a cluster", newClient: newMember,
			about: "the same, and the clients share their state by gossip",
		},
	}
}

// incident runs all strategies concurrently and returns their results.
func incident(ctx context.Context, s settings, p *progress) ([]result, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	runs := strategies(s)
	start := time.Now().Add(time.Second + time.Duration(s.members)*50*time.Millisecond)
	defer func() {
		for _, r := range runs {
			r.close()
		}
	}()
	for _, r := range runs {
		if err := r.prepare(ctx, s, start); err != nil {
			return nil, err
		}
	}
	p.begin(runs, s)
	defer fmt.Fprintln(p.w) // separates the progress from the results

	var drivers sync.WaitGroup
	for _, r := range runs {
		for m := range s.members {
			drivers.Go(func() { r.drive(ctx, start, m, arrivals(s, m)) })
		}
	}
	together := runs[withCluster]
	drivers.Go(func() {
		chaos(ctx, together, s, start, p.note, func(m int) {
			var due []time.Duration
			for _, d := range arrivals(s, m) {
				if d > time.Since(start) {
					due = append(due, d)
				}
			}
			drivers.Go(func() { together.drive(ctx, start, m, due) })
		})
	})
	finished := testbed.Go(drivers.Wait)
	begun := time.After(time.Until(start))
	var tick <-chan time.Time
	for waiting := true; waiting; {
		select {
		case <-begun:
			tick = time.Tick(p.interval) // Starting now aligns the lines with whole seconds.
		case <-tick:
			if now := time.Since(start); now < s.traffic() {
				p.show(runs, s, now)
			}
		case <-finished:
			waiting = false
		}
	}
	if err := ctx.Err(); err != nil {
		return nil, errors.New("interrupted")
	}
	var results []result
	for _, r := range runs {
		results = append(results, r.result(s))
	}
	return results, nil
}

// table prints a column for each strategy.
func table(w io.Writer, results []result, s settings) {
	row := func(what string, cell func(r result) string) {
		fmt.Fprintf(w, "%-30s", what)
		for _, r := range results {
			fmt.Fprintf(w, "%*s", max(len(r.title)+3, 10), cell(r))
		}
		fmt.Fprintln(w)
	}
	row("", func(r result) string { return r.title })
	row("calls that succeed", func(r result) string { return fmt.Sprintf("%.1f %%", 100*r.Goodput) })
	row("recovery time", func(r result) string {
		if r.RecoveryS == nil {
			return "never"
		}
		return fmt.Sprintf("%.1f s", *r.RecoveryS)
	})
	row("requests to a stalled server", func(r result) string { return fmt.Sprint(r.AttemptsDown) })
	row("requests per call", func(r result) string { return fmt.Sprintf("%.2f", r.Amplification) })
	row("peak load afterwards", func(r result) string { return fmt.Sprintf("%.0f %%", 100*r.Peak) })

	late := 0.0
	for _, r := range results {
		late = max(late, r.LateMS)
	}
	fmt.Fprintf(w, `
Calls that succeed: among those made in the %.0f s from the start of the stall. Recovery time: from
the end of the stall until 97 %% of the calls in 5 s succeed. Requests per call: until 10 s after the
stall. Peak load: the most requests in any second after the stall, relative to the server's capacity.
`, (s.traffic() - s.stallAt).Seconds())
	lone, members := results[withoutCluster], results[withCluster]
	refused := lone.Refused + members.Refused
	fmt.Fprintf(w, `
In its two runs, Murmuration refused %d calls or their retries. %d of the errors and
%d of the traces give the source and the reason of that decision.
`, refused, refused-lone.Unexplained-members.Unexplained,
		lone.RefusedSpans+members.RefusedSpans-lone.UnexplainedSpans-members.UnexplainedSpans)
	fmt.Fprintf(w, "\nSeed %d; calls were made at most %.0f ms late.\n", s.seed, late)
	if late > maxLagMS {
		fmt.Fprintln(w, "This machine was too busy, so the figures are unreliable. Run it again.")
	}
}
