// Command failover shows what happens to a healthy zone when the zone beside it dies.
//
// Two zones run on loopback. Each is a real server with a finite capacity and an unbounded
// queue; zone a is larger and busier than zone b. Sixteen members, each with its own
// gossip node and client, call the server of their own zone, at random times. After 8 s
// zone a dies for 20 s. It comes back cold, with 30 % of its capacity, and has its full
// capacity again 15 s later. While a is dead, as much of its traffic goes to b as fits beside
// b's own. Calls that do not fit are refused at once, with an error that says why.
//
//	go run ./examples/failover
//	go run ./examples/failover -alone   # the same traffic, but each client decides for itself
//	go run ./examples/failover -grpc    # the same over gRPC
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

// settings are the values of the flags. Where there are two, the first is for zone a.
type settings struct {
	members  int
	seed     uint64
	how      string // refuse or vanish
	grpc     bool
	alone    bool
	capacity [2]float64 // requests a second
	demand   [2]float64 // calls a second

	warm, down, cold, after time.Duration // the phases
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
	flag.StringVar(&s.how, "how", s.how, "what zone a does with requests while it is dead: refuse (answer at once with an error) or vanish (never answer)")
	flag.BoolVar(&s.grpc, "grpc", false, "use gRPC instead of HTTP")
	flag.BoolVar(&s.alone, "alone", false, "run without a cluster: each client decides for itself, with its own breaker and retry budget")
	for i, z := range zoneNames {
		flag.Float64Var(&s.capacity[i], "capacity-"+z, s.capacity[i], "requests a second that zone "+z+" can handle")
		flag.Float64Var(&s.demand[i], "demand-"+z, s.demand[i], "calls a second that the users of zone "+z+" make")
	}
	flag.DurationVar(&s.down, "down", s.down, "how long zone a is dead")
	flag.DurationVar(&s.cold, "cold", s.cold, "how long zone a then needs to get back to its full capacity")
	asJSON := flag.Bool("json", false, "print one JSON object instead of a table")
	quiet := flag.Bool("quiet", false, "do not show the live view")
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
	var faults []error
	bad := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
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
	return errors.Join(faults...)
}

// phase is a part of the incident.
type phase struct {
	name     string
	from, to time.Duration
}

func (p phase) contains(t time.Duration) bool { return t >= p.from && t < p.to }

// count returns how many of the times fall into the phase.
func (p phase) count(times []time.Duration) (n int) {
	for _, t := range times {
		if p.contains(t) {
			n++
		}
	}
	return n
}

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

// room is how many of zone a's calls a second fit into zone b beside b's own.
func (s settings) room() float64 {
	return max(0, min(s.demand[0], s.capacity[1]-s.demand[1]))
}
