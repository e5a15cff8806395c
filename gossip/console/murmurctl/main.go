// Murmurctl prints the root causes of a cluster's failures, diagnoses its network, places, lists and
// revokes operators' overrides through the console of any member, and reports on incidents.
//
//	murmurctl status -console http://10.0.0.7:6060/debug/murmuration/
//
// The command status says what is broken, since when, and which programs are affected. With -json
// it prints an object with these keys:
//
//	healthy      true if the three lists are empty
//	member       the name of the member that was asked
//	members      the number of live members
//	root_causes  a list of inspect.RootCause
//	troubles     a list of inspect.Trouble, about that member's own calls
//	caveats      sentences that say why the member may not know every root cause: it is alone,
//	             or suspects a partition
//
//	murmurctl check -cluster shop -seeds dns+shop-gossip.default.svc:7960 -keys /etc/shop/gossip.key
//
// Run check on a host or in a pod of the service, with the service's own settings. Flags may be
// omitted if the variables that gossip.Config.FromEnvironment reads are set. The command joins the
// cluster for a few seconds, probes every member over TCP and UDP, and prints each problem with its
// remedy.
//
//	murmurctl keygen -out operator.pem
//	murmurctl place -console http://10.0.0.7:6060/debug/murmuration/ -key operator.pem \
//		-cluster shop -kind force-open -service payments -endpoint eu -for 30m -reason "deploy 4711 corrupts carts"
//	murmurctl list -console http://10.0.0.7:6060/debug/murmuration/
//	murmurctl revoke -console http://10.0.0.7:6060/debug/murmuration/ -key operator.pem -cluster shop -id 1f… -reason "rolled back"
//
//	murmurctl report -html report.html -console http://10.0.0.7:6060/debug/murmuration/,http://10.0.0.8:6060/debug/murmuration/
//	kubectl logs -l gossip=shop --tail=-1 | murmurctl report
//	murmurctl incidents -json incidents-*.jsonl.gz
//
//	murmurctl version
//
// The commands incidents and report read the members' incident records from consoles, from the
// files that are named as arguments, or from standard input. The input may be a
// gossip.Config.IncidentFile, a program's whole log as text or JSON, or an export of a log store.
// It may be in UTF-8, or in UTF-16 with a byte-order mark, and may be compressed with gzip, bzip2 or
// zip. Consoles also supply ongoing incidents. In CSV, times need their zone, and numbers a decimal point. If log rotation
// has split a line between two files, concatenate them in order.
//
// Both commands show the console's incidents, and skip duplicates. They merge records of different
// members that have the same culprit and overlap in time. Each member counts only its own calls.
// A report shows what callers experienced, and how the cluster restricted calls. For members
// in shadow mode, it counts the calls that the cluster would have rejected, and how many of those failed.
//
// Murmurctl signs overrides itself, with a private key that no member has, so an attacker who
// compromises a member cannot place overrides. Add the public key, which the commands keygen and
// public print, to gossip.Config.Operators of all members.
//
// The command place accepts an endpoint as any alert, span, log or console spells it, and signs the
// name that members use. It fails for a name that matches nothing known, unless -force is given.
//
// The console's console.Options.Authorize decides who may place overrides. If it asks for a
// bearer token, set the environment variable MURMURCTL_TOKEN.
//
// The exit status is 0 on success, and 2 on wrong usage. It is 1 on failure, if check has found a
// problem, or if status does not find the cluster healthy.
//
// -endpoint accepts a name as any alert or log line spells it. If the name stands for several pods, the
// overrides may not cover pods that start later, so check what place reports. Add -force for a name that the
// console does not know yet. If your override contradicts another person's, confirm that with -over and its ID.
//
// To run check in a pod that has a shell, build the command with CGO_ENABLED=0 GOOS=linux, and copy it there:
//
//	kubectl exec -i deploy/checkout -- sh -c 'cat > /tmp/murmurctl && chmod +x /tmp/murmurctl && /tmp/murmurctl check' < murmurctl
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	context.AfterFunc(ctx, stop) // a second interrupt kills the process, even in a blocked read
	status := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(status)
}

// errUsage is returned after the usage has been printed.
var errUsage = errors.New("wrong usage")

type command struct {
	name, what string
	run        func(ctx context.Context, args []string, out, errs io.Writer) error
}

var commands = []command{
	{"status", "print what is broken in the cluster, since when, and which programs are affected", showStatus},
	{"check", "join a cluster for a few seconds and report problems with its network and keys", check},
	{"keygen", "create an operator's key pair and print the public key", keygen},
	{"public", "print the public key that belongs to a private key", public},
	{"place", "sign an override and put it in force", place},
	{"list", "list the overrides in force", listAll},
	{"revoke", "end an override", revoke},
	{"incidents", "list the incidents that members have recorded", incidents},
	{"report", "report what callers experienced in incidents, and what the cluster did", writeReport},
	{"version", "print the version of murmurctl", version},
}

func run(ctx context.Context, args []string, out, errs io.Writer) int {
	if len(args) == 1 && (args[0] == "-version" || args[0] == "--version") {
		args = []string{"version"}
	}
	if len(args) > 0 {
		for _, c := range commands {
			if c.name != args[0] {
				continue
			}
			to := &errorTrackingWriter{to: out}
			err := c.run(ctx, args[1:], to, errs)
			if err == nil && to.err != nil {
				err = fmt.Errorf("done, but the result could not be printed: %w", to.err)
			}
			switch {
			case err == nil, errors.Is(err, flag.ErrHelp):
				return 0
			case errors.Is(err, errUsage):
				return 2
			case errors.Is(err, errUnhealthy):
				return 1
			}
			fmt.Fprintf(terminal{errs}, "murmurctl %s: %v\n", c.name, err)
			return 1
		}
		if slices.Contains([]string{"help", "-h", "-help", "--help"}, args[0]) {
			usage(out)
			return 0
		}
		fmt.Fprintf(terminal{errs}, "murmurctl: there is no command %q; the command comes first, and its flags follow\n", args[0])
	}
	usage(errs)
	return 2
}

func usage(to io.Writer) {
	fmt.Fprintln(to, "usage: murmurctl COMMAND [flags]; murmurctl COMMAND -h lists the flags")
	for _, c := range commands {
		fmt.Fprintf(to, "  %-9s %s\n", c.name, c.what)
	}
}

// errorTrackingWriter remembers the first write error, such as that of a full disk.
type errorTrackingWriter struct {
	to  io.Writer
	err error
}

func (p *errorTrackingWriter) Write(text []byte) (int, error) {
	n, err := p.to.Write(text)
	if p.err == nil {
		p.err = err
	}
	return n, err
}
