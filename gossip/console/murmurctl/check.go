package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
)

// errUnhealthy is returned after the problems have been printed.
var errUnhealthy = errors.New("problems were found")

// check joins the cluster for a few seconds with the settings of a service, and prints the problems
// that it finds.
func check(ctx context.Context, args []string, out, errs io.Writer) error {
	f := newFlags("check", errs)
	cluster := f.setting("cluster", "GOSSIP_CLUSTER", "gossip.Config.Cluster of the service")
	seeds := f.setting("seeds", "GOSSIP_SEEDS", "gossip.Config.Seeds, separated by commas")
	f.required = []string{"cluster", "seeds"}
	keys := f.setting("keys", keyFileVariable, "files with gossip.Config.Keys, separated by commas; each has a key as it is, or as hex or base64")
	bind := f.String("bind", network.DefaultBind, "gossip.Config.Bind; another port is used if a replica listens there, and a loopback address if all seeds have one")
	advertise := f.String("advertise", "", "gossip.Config.Advertise")
	wait := f.duration("for", 5*time.Second, "`duration` to wait for other members")
	asJSON := f.Bool("json", false, "print a JSON object")
	if err := f.parse(args); err != nil {
		return err
	}
	c := gossip.Config{
		Cluster: *cluster, Seeds: textutil.SplitList(*seeds), Bind: *bind, Advertise: *advertise, JoinTimeout: *wait,
		Logger: slog.New(slog.DiscardHandler), AllowPlaintext: *keys == "", Zone: checkZone,
	}
	files := split(*keys)
	var candidates [][]keyDecoding
	for _, file := range files {
		all, err := readKey(file, errs)
		if err != nil {
			return err
		}
		candidates = append(candidates, all)
	}
	found, err := inspectWithKeys(ctx, c, *wait, files, combine(candidates))
	if err != nil {
		return err
	}
	if env := textutil.TrimVariable(os.Getenv(keyFileVariable)); env == *keys {
		found.diagnoseEnvironment(env, candidates)
	}
	if !*asJSON {
		out = terminal{out}
	}
	if err := found.print(out, *asJSON); err != nil {
		return err
	}
	if len(found.Problems) > 0 {
		return errUnhealthy
	}
	return nil
}

func split(list string) (all []string) {
	for s := range strings.SplitSeq(list, ",") {
		s = textutil.TrimSpace(s)
		if s != "" {
			all = append(all, s)
		}
	}
	return all
}

// inspectWithKeys inspects the cluster with each combination of key decodings in turn, until it
// finds another member. If it used all decodings at once, other members could not decrypt some of
// its messages.
func inspectWithKeys(ctx context.Context, c gossip.Config, wait time.Duration, files []string, candidates [][]keyDecoding) (first *checkResult, err error) {
	for _, decodings := range candidates {
		c.Keys = nil
		for _, r := range decodings {
			c.Keys = append(c.Keys, r.key)
		}
		found, err := inspectCluster(ctx, c, wait)
		if err != nil {
			return nil, err
		}
		if len(found.Members) > 1 {
			found.keys = decodings
			found.noteRotation(files, decodings)
			for i, r := range decodings {
				if len(candidates) > 1 {
					found.Notes = append(found.Notes, fmt.Sprintf("the other members use the key in %s %s, with %d bytes", files[i], r.how, len(r.key)))
				}
				if r.how != rawEncoding {
					found.Notes = append(found.Notes, fmt.Sprintf("%s has the key %s; a service must decode it for gossip.Config.Keys, and a file that GOSSIP_KEY_FILE names must have the bytes themselves", files[i], r.how))
				}
			}
			return found, nil
		}
		if first == nil {
			first = found
		}
	}
	if len(candidates) > 1 {
		first.Notes = append(first.Notes, "a file in -keys can be read in several ways, as it is or as hex or base64; all were tried")
	}
	return first, nil
}

// anyPort returns a gossip.Config.Bind with the same host and an ephemeral port.
func anyPort(bind string) string {
	host, _, err := net.SplitHostPort(bind)
	if err != nil { // no port
		host = strings.Trim(bind, "[]")
	}
	return net.JoinHostPort(host, "0")
}

// checkZone is the zone that a check joins with. It distinguishes checks from replicas in the
// console. It also lets concurrent checks ignore each other, because a firewall may block the port
// that a check uses next to a replica.
const checkZone = "murmurctl check"

// withoutChecks returns the members without other checks, which may run at the same time.
func withoutChecks(members []gossip.Member) []gossip.Member {
	return slices.DeleteFunc(members, func(m gossip.Member) bool { return m.Zone == checkZone && !m.Self })
}

// withoutPort returns a gossip.Config.Advertise for a member that uses a different port than the
// service. It fails if the address is behind NAT, which forwards only the service's port.
func withoutPort(advertise string) (string, error) {
	host, _, err := net.SplitHostPort(advertise)
	if err != nil { // no port
		host = advertise
	}
	if host != "" && !isInterfaceAddr(host) {
		return "", fmt.Errorf("and others reach %s by that port only, since no interface here has this address: run the check on another host, or stop the replica first", advertise)
	}
	return host, nil
}

// inspectCluster inspects the cluster. If all seeds are loopback addresses, it first binds to loopback, so
// that it exposes no port to other hosts. It repeats the inspection with the configured address
// only if it finds a member on another host.
func inspectCluster(ctx context.Context, c gossip.Config, wait time.Duration) (*checkResult, error) {
	if at := loopbackBind(&c); at != "" {
		local := c
		local.Bind = at
		found, err := joinAndProbe(ctx, local, wait)
		if err != nil || !slices.ContainsFunc(found.Members, isRemote) {
			return found, err
		}
	}
	return joinAndProbe(ctx, c, wait)
}

// loopbackBind returns a loopback address for gossip.Config.Bind if all seeds are loopback
// addresses and the user has set no address. Otherwise it returns "".
func loopbackBind(c *gossip.Config) string {
	if c.Bind != network.DefaultBind || c.Advertise != "" {
		return "" // The user has set an address.
	}
	if len(c.Seeds) == 0 || slices.ContainsFunc(c.Seeds, func(s string) bool { return !isLoopback(s) }) {
		return ""
	}
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(c.Seeds[0], "dns+"))
	if host == "localhost" {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, strings.TrimPrefix(network.DefaultBind, ":"))
}

// isLoopback reports whether a host:port is a loopback address.
func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(addr, "dns+"))
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// isRemote reports whether a member is on another host.
func isRemote(m gossip.Member) bool {
	host, _, _ := net.SplitHostPort(m.Addr)
	return !isLoopback(m.Addr) && !isInterfaceAddr(host)
}

// joinAndProbe joins the cluster, probes every member, and leaves.
func joinAndProbe(ctx context.Context, c gossip.Config, wait time.Duration) (*checkResult, error) {
	found := &checkResult{Cluster: c.Cluster}
	m, err := gossip.Join(ctx, c)
	if err != nil && strings.Contains(err.Error(), "address already in use") { // memberlist does not wrap the error
		found.inUse = c.Bind
		if c.Advertise, err = withoutPort(c.Advertise); err != nil {
			return nil, fmt.Errorf("%s is in use, probably by a replica, %w", c.Bind, err)
		}
		c.Bind = anyPort(c.Bind)
		m, err = gossip.Join(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	defer func() {
		bye, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = m.Leave(bye)
		_ = m.Close()
	}()
	members := func() []gossip.Member { return withoutChecks(m.Members()) }
	for end := time.Now().Add(wait); len(members()) < 2 && time.Now().Before(end); {
		if err := pause(ctx, 100*time.Millisecond); err != nil {
			return nil, err
		}
	}
	if err := pause(ctx, time.Second); err != nil { // wait for the remaining members to appear
		return nil, err
	}
	probed := diagnostics.Of(m).Probe(ctx)
	if probed.Unreachable, err = withoutExited(ctx, probed.Unreachable, members); err != nil {
		return nil, err
	}
	if err := awaitKey(ctx, m, c.Keys); err != nil {
		return nil, err
	}
	found.Address = m.Addr()
	found.Members = members()
	found.key = m.Health().Key
	found.diagnoseBind(c.Advertise, probed.Ahead)
	found.diagnose(diagnostics.Of(m).Health(), probed)
	return found, nil
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
