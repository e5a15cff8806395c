// Command replica is one replica of a service that joins a cluster and calls a backend over HTTP or
// gRPC. The hosts benchmark and the compat test run it as separate processes. It is also
// built with the latest release of the library, so it must use only API that the release has.
//
// It prints its status as a line of JSON every 250 ms, and reads one command per line:
//
//	order KIND SERVICE    place an override, for example: order force-open stock
//	revoke SERVICE        revoke all overrides of the service
//
// On SIGTERM or at the end of its input, it completes its calls and leaves the cluster.
package main

import (
	"bufio"
	"context"
	"crypto/ed25519"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry/quota"
)

const statusInterval = 250 * time.Millisecond

// settings are the values of the flags.
type settings struct {
	cluster, bind, keys, seeds, zone, operatorKey string
	rejoin                                        time.Duration

	url, services     string
	extraServices     int
	rate, capacity    float64
	timeout, deadline time.Duration

	limit, burst float64
}

func main() {
	var s settings
	flag.StringVar(&s.cluster, "cluster", "shop", "name of the cluster")
	flag.StringVar(&s.bind, "bind", "127.0.0.1:0", "gossip address")
	flag.StringVar(&s.keys, "keys", "", "comma-separated gossip keys of 32 bytes")
	flag.StringVar(&s.seeds, "seeds", "", "comma-separated addresses of other members")
	flag.StringVar(&s.zone, "zone", "", "zone of this replica")
	flag.DurationVar(&s.rejoin, "rejoin", 0, "gossip.Config.RejoinInterval")
	flag.StringVar(&s.operatorKey, "operator", "", "file with an operator's private key; enables overrides and the console")
	flag.StringVar(&s.url, "url", "", "URL of the backend; gRPC is used unless the scheme is http")
	flag.StringVar(&s.services, "services", "backend", "comma-separated names of services, each with the backend as its endpoint")
	flag.IntVar(&s.extraServices, "extra-services", 0, "number of further services, with long names and three endpoints each")
	flag.Float64Var(&s.capacity, "capacity", 0, "if positive, declare the endpoints as internal, in zone a, with this capacity")
	flag.Float64Var(&s.rate, "rate", 0, "calls per second at fixed intervals, to all services in turn")
	flag.DurationVar(&s.timeout, "timeout", 0, "attempt timeout; 0 for none")
	flag.DurationVar(&s.deadline, "deadline", 3*time.Second, "timeout of a whole call")
	flag.Float64Var(&s.limit, "limit", 0, "shared rate limit, in calls per second; 0 for none")
	flag.Float64Var(&s.burst, "burst", 100, "burst size of the rate limit")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	r := &replica{settings: s, log: slog.New(slog.NewTextHandler(os.Stderr, nil))}
	r.traffic.stats = callStats{Calls: map[string]int{}, Services: map[string]serviceStats{}, Took: map[int]int{}}
	err := r.run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "replica:", err)
		os.Exit(1)
	}
}

type replica struct {
	settings
	log      *slog.Logger
	member   *gossip.Cluster
	quota    *quota.Limiter // nil without a quota
	operator ed25519.PrivateKey
	console  string // URL
	traffic  traffic
}

func (r *replica) run(ctx context.Context) (err error) {
	if err := r.join(ctx); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, testbed.Leave(r.member)) }()
	if err := r.connect(); err != nil {
		return err
	}
	return r.serve(ctx)
}

func commaList(s string) []string {
	return strings.FieldsFunc(s, func(c rune) bool { return c == ',' })
}

func (r *replica) join(ctx context.Context) (err error) {
	config := gossip.Config{
		Cluster: r.cluster, Bind: r.bind, Seeds: commaList(r.seeds), Zone: r.zone,
		RejoinInterval: r.rejoin, Logger: r.log,
	}
	for _, key := range commaList(r.keys) {
		config.Keys = append(config.Keys, []byte(key))
	}
	if r.operatorKey != "" {
		if r.operator, err = readOperatorKey(r.operatorKey); err != nil {
			return err
		}
		config.Operators = []ed25519.PublicKey{r.operator.Public().(ed25519.PublicKey)}
	}
	if r.member, err = gossip.Join(ctx, config); err != nil || r.operator == nil {
		return err
	}
	return r.startConsole(ctx)
}

// serve makes calls, executes commands and prints the status until ctx or the input ends.
func (r *replica) serve(ctx context.Context) error {
	commands := make(chan string)
	go func() {
		defer close(commands)
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			commands <- in.Text()
		}
	}()
	statusTick, quotaTick := time.Tick(statusInterval), time.Tick(time.Second)
	if r.quota == nil {
		quotaTick = nil
	}
	var callTick <-chan time.Time
	if r.rate > 0 {
		callTick = time.Tick(time.Duration(float64(time.Second) / r.rate))
	}
	for {
		var err error
		select {
		case <-callTick:
			r.traffic.startCall(r.deadline)
		case <-statusTick:
			err = r.printStatus()
		case <-quotaTick:
			r.log.Info("quota", "state", r.quota.Explain().String())
		case command, ok := <-commands:
			if !ok {
				return r.drain()
			}
			err = r.execute(strings.Fields(command))
		case <-ctx.Done():
			return r.drain()
		}
		if err != nil {
			return err
		}
	}
}

// drain waits for in-flight calls, so that the last status includes them.
func (r *replica) drain() error {
	r.traffic.inFlight.Wait()
	return r.printStatus()
}

func (r *replica) execute(command []string) error {
	switch {
	case len(command) == 3 && command[0] == "order" && r.operator != nil:
		return r.order(command[1], command[2])
	case len(command) == 2 && command[0] == "revoke" && r.operator != nil:
		return r.revoke(command[1])
	}
	return fmt.Errorf("invalid command %q", command)
}
