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
)

// errUnhealthy is returned after the problems have been printed.
var errUnhealthy = errors.New("problems were found")

// check joins the cluster for some seconds with the settings of a service, and says what is wrong.
func check(ctx context.Context, args []string, out, errs io.Writer) error {
	f := newFlags("check", errs)
	cluster := f.setting("cluster", "GOSSIP_CLUSTER", "gossip.Config.Cluster of the service")
	seeds := f.setting("seeds", "GOSSIP_SEEDS", "gossip.Config.Seeds, separated by commas")
	f.must = []string{"cluster", "seeds"}
	keys := f.setting("keys", keyFileVariable, "files with gossip.Config.Keys, separated by commas; each has a key as it is, or as hex or base64")
	bind := f.String("bind", gossip.DefaultBind, "gossip.Config.Bind; another port is used if a replica listens there, and a loopback address if all seeds have one")
	advertise := f.String("advertise", "", "gossip.Config.Advertise")
	wait := f.span("for", 5*time.Second, "`duration` to wait for other members")
	asJSON := f.Bool("json", false, "print a JSON object")
	if err := f.parse(args); err != nil {
		return err
	}
	c := gossip.Config{
		Cluster: *cluster, Seeds: textutil.SplitList(*seeds), Bind: *bind, Advertise: *advertise, JoinTimeout: *wait,
		Logger: slog.New(slog.DiscardHandler), AllowPlaintext: *keys == "", Zone: checkZone,
	}
	files := split(*keys)
	var ways [][]reading
	for _, file := range files {
		all, err := readKey(file, errs)
		if err != nil {
			return err
		}
		ways = append(ways, all)
	}
	found, err := lookWith(ctx, c, *wait, files, combine(ways))
	if err != nil {
		return err
	}
	if env := textutil.TrimVariable(os.Getenv(keyFileVariable)); env == *keys {
		found.judgeEnvironment(env, ways)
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
		if s = textutil.TrimSpace(s); s != "" {
			all = append(all, s)
		}
	}
	return all
}

// lookWith looks with each combination of the keys in turn until it finds another member. With all of
// them at once the others could not read some of what this member sends.
func lookWith(ctx context.Context, c gossip.Config, wait time.Duration, files []string, ways [][]reading) (first *checked, err error) {
	for _, way := range ways {
		c.Keys = nil
		for _, r := range way {
			c.Keys = append(c.Keys, r.key)
		}
		found, err := look(ctx, c, wait)
		if err != nil {
			return nil, err
		}
		if len(found.Members) > 1 {
			found.keys = way
			found.noteReplaced(files, way)
			for i, r := range way {
				if len(ways) > 1 {
					found.Notes = append(found.Notes, fmt.Sprintf("the other members use the key in %s %s, with %d bytes", files[i], r.how, len(r.key)))
				}
				if r.how != asItIs {
					found.Notes = append(found.Notes, fmt.Sprintf("%s has the key %s; a service must decode it for gossip.Config.Keys, and a file that GOSSIP_KEY_FILE names must have the bytes themselves", files[i], r.how))
				}
			}
			return found, nil
		}
		if first == nil {
			first = found
		}
	}
	if len(ways) > 1 {
		first.Notes = append(first.Notes, "a file in -keys can be read in several ways, as it is or as hex or base64; all were tried")
	}
	return first, nil
}

// anyPort returns a gossip.Config.Bind of the same host, with a port that is free.
func anyPort(bind string) string {
	host, _, err := net.SplitHostPort(bind)
	if err != nil { // no port
		host = strings.Trim(bind, "[]")
	}
	return net.JoinHostPort(host, "0")
}

// checkZone is the zone of checks. It tells them from replicas in the console, and for other checks: a firewall
// may well close the port that a check uses beside a replica.
const checkZone = "murmurctl check"

// withoutChecks returns the members without other checks, which may run at the same time.
func withoutChecks(members []gossip.Member) []gossip.Member {
	return slices.DeleteFunc(members, func(m gossip.Member) bool { return m.Zone == checkZone && !m.Self })
}

// withoutPort returns a gossip.Config.Advertise for a member that uses another port than the service does. It
// fails if others reach the address by translation, which leads to the port of the service only.
func withoutPort(advertise string) (string, error) {
	host, _, err := net.SplitHostPort(advertise)
	if err != nil { // no port
		host = advertise
	}
	if host != "" && !isOwn(host) {
		return "", fmt.Errorf("and others reach %s by that port only, since no interface here has this address: run the check on another host, or stop the replica first", advertise)
	}
	return host, nil
}

// look looks from this host alone if all seeds are here and all members are, so that nothing is open to others meanwhile.
func look(ctx context.Context, c gossip.Config, wait time.Duration) (*checked, error) {
	if at := here(&c); at != "" {
		local := c
		local.Bind = at
		found, err := lookFrom(ctx, local, wait)
		if err != nil || !slices.ContainsFunc(found.Members, elsewhere) {
			return found, err
		}
	}
	return lookFrom(ctx, c, wait)
}

// here returns a gossip.Config.Bind that only this host reaches, if all seeds are on it and the user has chosen no other.
func here(c *gossip.Config) string {
	if c.Bind != gossip.DefaultBind || c.Advertise != "" || len(c.Seeds) == 0 || slices.ContainsFunc(c.Seeds, func(s string) bool { return !isLoopback(s) }) {
		return ""
	}
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(c.Seeds[0], "dns+"))
	if host == "localhost" {
		host = "127.0.0.1"
	}
	return net.JoinHostPort(host, strings.TrimPrefix(gossip.DefaultBind, ":"))
}

// isLoopback reports whether an address with a port is one that only this host reaches.
func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(addr, "dns+"))
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// elsewhere reports whether a member is on another host.
func elsewhere(m gossip.Member) bool {
	host, _, _ := net.SplitHostPort(m.Addr)
	return !isLoopback(m.Addr) && !isOwn(host)
}

// lookFrom joins, asks every member for an answer, and leaves.
func lookFrom(ctx context.Context, c gossip.Config, wait time.Duration) (*checked, error) {
	found := &checked{Cluster: c.Cluster}
	m, err := gossip.Join(ctx, c)
	if err != nil && strings.Contains(err.Error(), "address already in use") { // memberlist keeps the text alone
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
	if err := pause(ctx, time.Second); err != nil { // for the rest of the members
		return nil, err
	}
	probed := m.Probe(ctx)
	if probed.Unreachable, err = withoutEnded(ctx, probed.Unreachable, members); err != nil {
		return nil, err
	}
	if err := awaitKey(ctx, m, c.Keys); err != nil {
		return nil, err
	}
	found.Address, found.Members, found.key = m.Addr(), members(), m.Health().Key
	found.judgeBind(c.Advertise, probed.Ahead)
	found.judge(m.Health(), probed)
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
