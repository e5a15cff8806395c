// Command fleet measures what a fleet of replicas sends to one server during an outage.
//
//	go run ./fleet [-n 3,10,30,100] [-fault 503] [-protocol http] [-client all]
//	               [-rate 60] [-seed 1] [-runs 1] [-parallel 8] [-share]
//	               [-summary | -compact] [-svg FILE]
//
// It runs one trial for each combination of fleet size, protocol, fault and client, and prints one
// Markdown table for each protocol and fault. A trial has its own server on loopback and takes
// about 35 s: 8 s of warm-up, a fault of 20 s, and 6 s of healthy traffic. Calls arrive as a
// Poisson process, and each goes to a random replica, with a deadline of 10 s. All replicas run in
// this process, and each has its own connections. A trial takes up to 10 s longer if its last calls
// wait until their deadline.
//
// With -summary it prints a table for each measure instead, with a row for each client and a column
// for each fault and fleet size. This command shows what gossip is worth:
//
//	go run ./fleet -summary -fault 503,hang -parallel 10
//
// With -compact it prints a table for each fault, with a row for each client and a column for each
// measure. A cell lists all fleet sizes, so the tables stay narrow with any number of faults.
//
// # Clients
//
//   - plain makes one attempt for each call, without any library.
//   - retries is a loop of three attempts that time out after 1 s.
//   - alone is a failover.Group with the default settings, which have no attempt timeout.
//   - cluster is the same group with a real gossip member.
//   - alone-timeout and cluster-timeout are the same two with an AttemptTimeout of 1 s.
//   - gobreaker is an independent sony/gobreaker in each replica, inside the loop of retries.
//   - distributed is the same with gobreaker's DistributedCircuitBreaker and an in-memory store.
//
// # Faults
//
//   - 500 fails every request with status 500 or INTERNAL, which only Murmuration retries, and only
//     over HTTP.
//   - 503 fails every request with status 503 or UNAVAILABLE.
//   - refused closes the listener and all connections.
//   - hang holds every request until the client cancels it or the fault ends.
//   - flaky fails a random half of the requests with status 503 or UNAVAILABLE.
//   - hang-tight is a hang at a server with a fixed number of workers behind a FIFO queue, which
//     -rate keeps 75 % busy. A request takes about 50 ms, even if its client has left. After the
//     hang, the workers serve the held requests in order. Below a rate of 15, a single worker takes
//     longer for each request.
//   - hang-drop never responds to a request that arrives during the fault, and serves later ones.
//
// Except in hang-tight, the server has unlimited capacity and responds in 5 ms.
//
// # Columns
//
// Each request carries the ID of its call. A retry is any request of a call after the first one
// that reached the server. A refused dial counts as a request. An HTTP transport dials on behalf of
// a request, so its refused dials can also be retries. A gRPC connection dials on its own schedule,
// so its refused dials are never retries, and attempts that fail inside the client are not counted.
//
// The recovery time covers the calls that start after the fault. It runs from the end of the fault
// to the start of the last call that fails or takes over 0.5 s. It is "not yet" if that call is the
// last of the trial or starts in its last second. The shares of successful and failed calls cover
// all calls from the start of the fault on.
//
// # Runs
//
// With -runs N, each trial runs N times, with consecutive seeds from -seed that are the same for
// all clients. Each figure in the tables and the chart is the median of its own N values. If N is
// even, that is the mean of the two middle values. "Not yet" ranks above every recovery time, so it
// is the median if at least half of the runs have not recovered.
//
// # Batches
//
// Trials run in batches, which -parallel and the number of gossip members per core limit. Their
// starts are 250 ms apart. With -share, trials that differ only in their fault use one cluster, in
// which each is a separate service with its own server, groups and connections. This command
// compares the three kinds of hang, in 16 batches on two cores:
//
//	GOGC=off GOMEMLIMIT=4GiB go run ./fleet -compact -fault 503,hang,hang-tight,hang-drop \
//		-runs 3 -share -parallel 24
//
// The two variables defer garbage collection to the end of each batch. With thousands of held
// requests, a collection can delay calls by 0.5 s, which would count as a late recovery. The command
// reports how far calls started behind schedule; lower -parallel if that comes near 0.5 s. Each held
// HTTP request takes two file descriptors, so these batches can need over 10,000.
// On an undisturbed machine, the recovery time of plain is 0 in 503, hang and hang-drop.
package main

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

func main() { command.Main("fleet", run) }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	o, err := parseFlags(args, stderr)
	if err != nil {
		return err
	}

	var rows []row
	var lag time.Duration
	plan := batches(o.cohorts(), o.parallel, membersPerCore*runtime.GOMAXPROCS(0))
	for i, b := range plan {
		fmt.Fprintf(stderr, "Running batch %d of %d, with %d trials and %d gossip members.\n", i+1, len(plan), b.trials(), b.members())
		runtime.GC() // With GOGC=off, this gives each batch the whole memory limit.
		finished, err := b.run(ctx)
		if err != nil {
			return err
		}
		rows = append(rows, finished...)
	}
	for _, r := range rows {
		lag = max(lag, r.maxLag)
	}
	fmt.Fprintf(stderr, "Calls started at most %v behind schedule.\n", lag.Round(time.Millisecond))

	all := sections(o, rows)
	render := tables
	if o.summary {
		render = summary
	}
	if o.compact {
		render = compact
	}
	if _, err := io.WriteString(stdout, render(all)); err != nil {
		return err
	}
	if o.svg != "" {
		if err := writeChart(o.svg, all[0]); err != nil {
			return fmt.Errorf("-svg: %w", err)
		}
	}
	return nil
}
