// Package replica is the start-up code that the commands of this module share: flags, logging, the
// gossip cluster, and a loop of calls.
package replica

import (
	"context"
	"flag"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
)

var (
	bind     = flag.String("bind", "127.0.0.1:0", "`host:port` on which this replica gossips")
	seeds    = flag.String("seeds", "", "gossip `addresses` of other replicas, separated by commas")
	interval = flag.Duration("interval", 500*time.Millisecond, "time between two calls")
)

// Main parses the flags, joins the named cluster, and calls run with a context that SIGINT or
// SIGTERM cancels. It exits if a required flag is empty or run fails.
func Main(name string, run func(context.Context, *gossip.Cluster) error, required ...*string) {
	flag.Parse()
	valid := *interval > 0
	for _, value := range required {
		valid = valid && *value != ""
	}
	if !valid {
		flag.Usage()
		os.Exit(2)
	}
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stdout, nil)))
	if err := runInCluster(name, run); err != nil {
		slog.Error("cannot start", "error", err)
		os.Exit(1)
	}
}

func runInCluster(name string, run func(context.Context, *gossip.Cluster) error) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	config := gossip.Config{Cluster: name, Bind: *bind}
	if *seeds != "" {
		config.Seeds = strings.Split(*seeds, ",")
	}
	if err := config.FromEnvironment(); err != nil { // Beyond loopback, set GOSSIP_KEY_FILE.
		return err
	}
	cluster, err := gossip.Join(ctx, config)
	if err != nil {
		return err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		_ = cluster.Leave(ctx) // Another replica then takes over the health checks at once.
		_ = cluster.Close()
	}()
	return run(ctx, cluster)
}

// Repeat starts a call at every interval until ctx ends, and then waits for the calls in flight.
func Repeat(ctx context.Context, call func()) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for tick := time.Tick(*interval); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
			calls.Go(call)
		}
	}
}
