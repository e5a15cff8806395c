// Command quickstart shows how clients with Murmuration get over a stall of their server,
// and what happens to clients that only retry or have a circuit breaker.
//
// Twelve clients call a real HTTP server over real sockets. The server has a
// finite capacity and an unbounded queue, and 2 s after the start it stalls for 3 s.
// The same traffic is sent in five ways at the same time, each to a server of its own:
//
//   - plain retries
//   - retries with a gobreaker in each client, with gobreaker's defaults
//   - the same with gobreakers set for short outages: open for 10 s after half of 20 calls fail,
//     or for as long as -open says
//   - Murmuration without a cluster, as in the README: each client decides by itself
//   - the same, and the clients form a real gossip cluster on loopback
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

// The places of the ways of calling in the results.
const (
	withRetries = iota
	withBreaker
	withShortBreaker
	withoutCluster
	withCluster
)

// tooLate is from how many milliseconds on delays of this machine change the results.
const tooLate = 250

func main() {
	s := settings{}
	flag.IntVar(&s.members, "members", 12, "number of clients for each way of calling")
	flag.DurationVar(&s.duration, "duration", 45*time.Second, "how long to run; the last calls are made 5 s before the end")
	flag.DurationVar(&s.stall, "stall", 6*time.Second, "how long the server stalls")
	flag.DurationVar(&s.open, "open", 10*time.Second, "how long gobreakers that are set for short outages stay open")
	flag.Float64Var(&s.capacity, "capacity", 80, "requests a second that each server can handle")
	flag.Float64Var(&s.load, "load", .8, "first attempts, as a share of the capacity")
	flag.Uint64Var(&s.seed, "seed", 1, "seed of the traffic: the same seed gives the same calls at the same times")
	brief := flag.Bool("brief", true, "stall for 3 s of 30 s, which shows the difference within ten seconds; -stall and -duration turn this off")
	asJSON := flag.Bool("json", false, "print one JSON object instead of a table")
	kinds := flag.String("chaos", "", "what happens to the cluster in the middle of the stall: kill-member, kill-steward, join (comma-separated)")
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
	results, err := incident(ctx, s, &progress{os.Stderr, every})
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

// report is what -json prints. Scripts know the four "runs" by their places, so the one without a cluster has a key of its own.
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
	var faults []error
	bad := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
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
	return errors.Join(append(faults, checkChaos(s.chaos))...)
}

// ways returns the ways of calling, not yet prepared.
func ways(s settings) []*run {
	plain := func(b func() *gobreaker.Settings) func(context.Context, string, *tally) (client, error) {
		return func(_ context.Context, url string, t *tally) (client, error) {
			if b == nil {
				return newUsual(url, t, nil), nil
			}
			return newUsual(url, t, b()), nil
		}
	}
	return []*run{
		withRetries: {
			name: "retries", title: "retries", make: plain(nil),
			about: "each client retries up to three times, with backoff",
		},
		withBreaker: {
			name: "gobreaker, default", title: "gobreaker", make: plain(func() *gobreaker.Settings { return &gobreaker.Settings{} }),
			about: "the same, and each client has a circuit breaker",
		},
		withShortBreaker: {
			name: fmt.Sprintf("gobreaker %v, our rule", s.open), title: fmt.Sprintf("gobreaker %g s", s.open.Seconds()),
			make:  plain(func() *gobreaker.Settings { return short(s.open) }),
			about: fmt.Sprintf("the same, but it opens for %g s instead of a minute", s.open.Seconds()),
		},
		withoutCluster: {
			name: "murmuration, no cluster", title: "murmuration", make: newLone,
			about: "each client by itself sends only as many calls as are answered in time",
		},
		withCluster: {
			name: "murmuration", title: "as a cluster", make: new(fleet).newMember,
			about: "the same, and the clients tell each other what they see",
		},
	}
}

// incident runs all ways of calling at the same time and returns their results.
func incident(ctx context.Context, s settings, p *progress) ([]result, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	runs := ways(s)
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
	defer fmt.Fprintln(p.w) // the results stand apart

	var drivers, calls sync.WaitGroup
	for _, r := range runs {
		for m := range s.members {
			drivers.Go(func() { r.drive(ctx, start, m, arrivals(s, m), &calls) })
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
			drivers.Go(func() { together.drive(ctx, start, m, due, &calls) })
		})
	})
	finished := testbed.Go(func() {
		drivers.Wait()
		calls.Wait()
	})
	begun := time.After(time.Until(start))
	var tick <-chan time.Time
	for waiting := true; waiting; {
		select {
		case <-begun:
			tick = time.Tick(p.every) // only now, so that lines tell of whole seconds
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

// table prints a column for each way of calling.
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
	row("time until all is well again", func(r result) string {
		if r.RecoveryS == nil {
			return "never"
		}
		return fmt.Sprintf("%.1f s", *r.RecoveryS)
	})
	row("requests to a stalled server", func(r result) string { return fmt.Sprint(r.AttemptsDown) })
	row("requests for each call", func(r result) string { return fmt.Sprintf("%.2f", r.Amplification) })
	row("busiest second afterwards", func(r result) string { return fmt.Sprintf("%.0f %%", 100*r.Peak) })

	late := 0.0
	for _, r := range results {
		late = max(late, r.LateMS)
	}
	fmt.Fprintf(w, `
Calls that succeed: of those made from the stall on, %.0f s long. All is well when 97 %% of the calls
of 5 s succeed; the time counts from the end of the stall. Requests for each call: until 10 s after
the stall. Busiest second: requests after the stall, as a share of what the server can take.
`, (s.traffic() - s.stallAt).Seconds())
	lone, members := results[withoutCluster], results[withCluster]
	refused := lone.Refused + members.Refused
	fmt.Fprintf(w, `
In its two runs murmuration refused %d calls, or did not retry them. %d of their errors and
%d of their traces say who decided that, and why.
`, refused, refused-lone.Unexplained-members.Unexplained,
		lone.RefusedSpans+members.RefusedSpans-lone.UnexplainedSpans-members.UnexplainedSpans)
	fmt.Fprintf(w, "\nSeed %d; calls were made at most %.0f ms late.\n", s.seed, late)
	if late > tooLate {
		fmt.Fprintln(w, "This machine was too busy: the figures mean little. Run it again.")
	}
}
