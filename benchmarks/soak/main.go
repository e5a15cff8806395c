// Command soak runs a real fleet under random faults, and checks Murmuration's guarantees.
//
// Each member has its own gossip node on real sockets, and calls HTTP and gRPC servers in two zones
// through proxies. The faults include slow, stalled and reset connections; server errors; lost,
// delayed and duplicated gossip; partitions; crashes, joins and rolling restarts; key rotation; and
// overrides. The seed determines the faults, their order and their durations.
//
//	go run ./soak -for 30m
//
// It prints progress and a summary. After a violation it exits with status 1, and prints the seed
// and the time. It uses only loopback.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

func main() { command.Main("soak", run) }

// settings are the values of the flags.
type settings struct {
	duration time.Duration
	seed     uint64
	members  int
	rate     float64 // calls per second, per member and protocol
	json     bool
	every    time.Duration // between two lines of progress
}

func (s *settings) parse(args []string, stderr io.Writer) error {
	f := flag.NewFlagSet("soak", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.DurationVar(&s.duration, "for", 30*time.Minute, "how long faults happen; recovering and closing takes some seconds more, two minutes at most")
	f.Uint64Var(&s.seed, "seed", 1, "seed of the faults")
	f.IntVar(&s.members, "members", 8, "members of the fleet, in both zones together")
	f.Float64Var(&s.rate, "rate", 10, "calls per second of each member over HTTP, and as many over gRPC")
	f.BoolVar(&s.json, "json", false, "print the summary as one JSON object")
	if err := f.Parse(args); err != nil {
		return err
	}
	s.every = 10 * time.Second
	var faults []error
	bad := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if f.NArg() > 0 {
		bad("%q is not a flag", f.Arg(0))
	}
	if s.duration < 10*time.Second || s.duration > 12*time.Hour { // Each revocation is kept for a day, and at most 256 are.
		bad("-for is %v; it must be from 10s to 12h", s.duration)
	}
	if s.members < 4 || s.members > 50 {
		bad("-members is %d; it must be from 4 to 50", s.members)
	}
	if !(s.rate >= 1 && s.rate <= 200) {
		bad("-rate is %v; it must be from 1 to 200", s.rate)
	}
	return errors.Join(faults...)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var s settings
	if err := s.parse(args, stderr); err != nil {
		return err
	}
	sum, err := soak(ctx, s, stderr)
	if sum == nil {
		return err
	}
	tell := sum.print // even after an interrupt
	if s.json {
		tell = func(w io.Writer) error { return json.NewEncoder(w).Encode(sum) }
	}
	err = errors.Join(err, tell(stdout))
	if n := sum.Broken; n > 0 {
		v := sum.Violations[0]
		err = errors.Join(err, fmt.Errorf("%d violations with seed %d, the first at %.1f s: %s", n, s.seed, v.At, v.What))
	}
	return err
}
