// Command gossipcost measures the cost and speed of coordination: bytes, packets and CPU time per
// member, the time from a fault until the members react, and the time to converge after a join, a
// restart or a partition. It prints one Markdown table for each of these.
//
// All members run in this process, each with its own gossip node on real loopback sockets. They
// call functions instead of servers, so that only the coordination is measured.
//
//	go run ./gossipcost -n 10,30,60,100 -tables load
//
// For more members than one machine can run, see TestVirtual.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

func main() { command.Main("gossipcost", run) }

// settings are the values of the flags.
type settings struct {
	sizes      []int
	tables     []string
	measureFor time.Duration
	settle     time.Duration
	runs       int     // of the onset measurement
	joins      int     // and as many crashes
	splits     int     // short ones, and as many long ones
	pods       int     // endpoints per service
	rate       float64 // calls per second, per member and service
	json       bool
}

// The names of the tables.
const (
	loadTable  = "load"
	onsetTable = "onset"
	joinTable  = "join"
	splitTable = "split"
)

var tables = []string{loadTable, onsetTable, joinTable, splitTable}

func (s *settings) wants(table string) bool { return slices.Contains(s.tables, table) }

// parse reads the flags. It rejects fleets of more than most members.
func (s *settings) parse(args []string, most int, stderr io.Writer) error {
	f := flag.NewFlagSet("gossipcost", flag.ContinueOnError)
	f.SetOutput(stderr)
	sizes := f.String("n", "10,30,60,100", fmt.Sprintf("numbers of members, each 4 to %d", most))
	wanted := f.String("tables", strings.Join(tables, ","), "what to measure and print")
	f.DurationVar(&s.measureFor, "window", 10*time.Second, "how long each load is measured")
	f.DurationVar(&s.settle, "settle", 6*time.Second, "how long each load is on before that")
	f.IntVar(&s.runs, "runs", 10, "faults whose onset is measured, for each number of members")
	f.IntVar(&s.joins, "joins", 3, "members that join, and that crash and come back, likewise")
	f.IntVar(&s.splits, "splits", 2, "short splits, and long ones, likewise")
	f.IntVar(&s.pods, "pods", 1, fmt.Sprintf("endpoints of each service, at most %d", failover.MaxEndpoints))
	f.Float64Var(&s.rate, "rate", 4, "calls per second of each member to each active service")
	f.BoolVar(&s.json, "json", false, "print one JSON object instead of tables")
	if err := f.Parse(args); err != nil {
		return err
	}
	var faults []error
	bad := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if f.NArg() > 0 {
		bad("%q is not a flag; lists are separated by commas, without spaces", f.Arg(0))
	}
	for part := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(part)
		if err != nil || n < 4 || n > most {
			bad("-n has %q; numbers of members are within 4 and %d", part, most)
		}
		s.sizes = append(s.sizes, n)
	}
	s.tables = strings.Split(*wanted, ",")
	for _, t := range s.tables {
		if !slices.Contains(tables, t) {
			bad("-tables has %q; there are %s", t, strings.Join(tables, ", "))
		}
	}
	if s.measureFor < time.Second || s.measureFor > 10*time.Minute {
		bad("-window is %v; it must be from 1s to 10m", s.measureFor)
	}
	if s.settle < time.Second || s.settle > 10*time.Minute {
		bad("-settle is %v; it must be from 1s to 10m", s.settle)
	}
	often := func(name string, n int) {
		if n < 1 || n > 1000 {
			bad("-%s is %d; it must be from 1 to 1000", name, n)
		}
	}
	often("runs", s.runs)
	often("joins", s.joins)
	often("splits", s.splits)
	if s.pods < 1 || s.pods > failover.MaxEndpoints {
		bad("-pods is %d; it must be from 1 to %d", s.pods, failover.MaxEndpoints)
	}
	if !(s.rate >= .1 && s.rate <= 1000) {
		bad("-rate is %v; it must be from 0.1 to 1000", s.rate)
	}
	return errors.Join(faults...)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var s settings
	if err := s.parse(args, 200, stderr); err != nil {
		return err
	}
	var r report
	for _, n := range s.sizes {
		network := nettest.NewFaulty(1)
		l := lab{
			settings: s, open: network.Open, addr: func(int) string { return "127.0.0.1:0" }, cpu: cpuTime,
			split: func(addrs ...string) { network.Split(ports(addrs)...) },
			note: func(format string, args ...any) {
				fmt.Fprintf(stderr, "%d members: %s\n", n, fmt.Sprintf(format, args...))
			},
		}
		if err := l.measure(ctx, n, &r); err != nil {
			return err
		}
	}
	return errors.Join(r.print(stdout, s.json), r.validate())
}

func ports(addrs []string) (l []int) {
	for _, a := range addrs {
		l = append(l, int(netip.MustParseAddrPort(a).Port()))
	}
	return l
}
