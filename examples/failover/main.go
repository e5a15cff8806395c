// Command failover is a demo of zone failover: it shows what the outage of one zone does to
// another.
//
// Two zones run on loopback. Each is a real server with a bounded capacity and an unbounded queue;
// zone a is larger and busier than zone b. Sixteen members, each with its own gossip node and
// client, call the server of their own zone at random times. After 8 s, zone a goes down for 20 s.
// It comes back with 30 % of its capacity and warms up over 15 s. During the outage, its traffic
// spills over to b as far as b has spare capacity. The remaining calls fail immediately, with an
// error that gives the reason.
//
//	go run ./examples/failover
//	go run ./examples/failover -alone   # the same traffic, without a cluster
//	go run ./examples/failover -grpc    # the same over gRPC, with the calls marked as reads
//
// For a program to copy, see examples/zones.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"
)

// settings are the values of the flags. In each pair, the first value is for zone a.
type settings struct {
	members  int
	seed     uint64
	how      string // refuse or vanish
	grpc     bool
	alone    bool
	capacity [2]float64 // requests per second
	demand   [2]float64 // calls per second

	warm, down, cold, after time.Duration // durations of the phases
}

func defaults() settings {
	return settings{
		members: 16, seed: 1, how: "refuse",
		capacity: [2]float64{150, 100}, demand: [2]float64{120, 50},
		warm: 8 * time.Second, down: 20 * time.Second, cold: 15 * time.Second, after: 5 * time.Second,
	}
}

func main() {
	s := defaults()
	flag.IntVar(&s.members, "members", s.members, "number of clients in both zones together")
	flag.Uint64Var(&s.seed, "seed", s.seed, "seed of the traffic: the same seed gives the same calls at the same times")
	flag.StringVar(&s.how, "how", s.how, "what zone a does with requests during its outage: refuse (fail immediately) or vanish (never respond)")
	flag.BoolVar(&s.grpc, "grpc", false, "use gRPC instead of HTTP")
	flag.BoolVar(&s.alone, "alone", false, "run without a cluster: each client uses only its own breaker and retry budget")
	for i, z := range zoneNames {
		flag.Float64Var(&s.capacity[i], "capacity-"+z, s.capacity[i], "requests per second that zone "+z+" can handle")
		flag.Float64Var(&s.demand[i], "demand-"+z, s.demand[i], "calls per second that the users of zone "+z+" make")
	}
	flag.DurationVar(&s.down, "down", s.down, "duration of the outage of zone a")
	flag.DurationVar(&s.cold, "cold", s.cold, "duration of the warm-up of zone a after the outage")
	asJSON := flag.Bool("json", false, "print one JSON object instead of a table")
	quiet := flag.Bool("quiet", false, "do not print progress")
	flag.Parse()

	var v *view
	if !*quiet {
		v = &view{os.Stderr}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	r, err := incident(ctx, s, v)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "failover:", err)
		os.Exit(1)
	}
	if *asJSON {
		_ = json.NewEncoder(os.Stdout).Encode(r)
		return
	}
	r.table(os.Stdout)
}

func (s settings) check() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if s.members < 2 || s.members > 200 {
		bad("-members is %d; it must be from 2 to 200", s.members)
	}
	if s.how != "refuse" && s.how != "vanish" {
		bad("-how is %q; it must be refuse or vanish", s.how)
	}
	for i, z := range zoneNames {
		if !(s.capacity[i] >= 1 && s.capacity[i] <= 5000) {
			bad("-capacity-%s is %v; it must be from 1 to 5000", z, s.capacity[i])
		}
		if !(s.demand[i] > 0 && s.demand[i] <= 5000) {
			bad("-demand-%s is %v; it must be above 0 and at most 5000", z, s.demand[i])
		}
	}
	if s.down < 6*time.Second || s.down > 10*time.Minute {
		bad("-down is %v; it must be from 6s to 10m", s.down)
	}
	if s.cold < time.Second || s.cold > 10*time.Minute {
		bad("-cold is %v; it must be from 1s to 10m", s.cold)
	}
	return errors.Join(errs...)
}

// phase is a part of the incident.
type phase struct {
	name     string
	from, to time.Duration
}

func (p phase) contains(t time.Duration) bool { return t >= p.from && t < p.to }

func (s settings) phases() []phase {
	dies := s.warm
	back := dies + s.down
	whole := back + s.cold
	return []phase{
		{"all well", 0, dies},
		{"a is dead", dies, back},
		{"a is back, cold", back, whole},
		{"a is whole", whole, whole + s.after},
	}
}

// end is the time of the last calls.
func (s settings) end() time.Duration { return s.warm + s.down + s.cold + s.after }

// spareCapacity returns how many of zone a's calls per second zone b can take in addition to its
// own.
func (s settings) spareCapacity() float64 {
	return max(0, min(s.demand[0], s.capacity[1]-s.demand[1]))
}
