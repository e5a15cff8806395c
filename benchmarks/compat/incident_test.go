package compat

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// services are the services that the replicas call. Each has one endpoint.
var services = []string{"orders", "stock"}

// incident takes the fleet through a stall, a recovery and overrides. It returns an error if the
// members do not act together.
func (f *fleet) incident(builds []built) error {
	all := len(f.members)
	if err := f.await("all members are there and coordinated, and their calls go well", func(s sight) bool {
		return s.Health.Members == all && s.Health.Mode == "coordinated" && isNext(s) == (s.build == "next") && healthy(s) && hasBaseline(s)
	}); err != nil {
		return err
	}

	if err := f.await("all members share a quota", func(s sight) bool { return s.Sharing == all }); err != nil {
		return err
	}

	for _, m := range f.members {
		m.forget()
	}
	f.backend.Stall(time.Hour)
	err := f.await("the cluster throttles the calls to all services, which stall", func(s sight) bool { return len(s.throttled) == len(services) })
	f.backend.Stall(0)
	if err != nil {
		return err
	}
	if err := f.await("calls go well again after the stall", healthy); err != nil {
		return err
	}

	// The first two members have different versions. Each places an override of one service, and
	// revokes the other member's override.
	for i, service := range services {
		if err := f.members[i].send("order force-open " + service); err != nil {
			return err
		}
	}
	if err := f.await("calls are refused as two operators ordered", refused); err != nil {
		return err
	}
	for i, service := range services {
		if err := f.members[1-i].send("revoke " + service); err != nil {
			return err
		}
	}
	if err := f.await("calls go well again after the orders were revoked", healthy); err != nil {
		return err
	}

	if i := slices.IndexFunc(builds, func(b built) bool { return b.name == "next" }); i >= 0 {
		if err := f.laterOrders(i, builds); err != nil {
			return err
		}
	}
	return f.await("all members have the same policy", func(s sight) bool { return s.Health.Drifting == 0 && s.Health.Members == all })
}

// laterOrders makes member i, of the next release, place a kind of override that only its release
// knows. Older members must forward it without applying it. Each version of murmurctl must work
// with each version of the console.
func (f *fleet) laterOrders(i int, builds []built) error {
	if err := f.members[i].send("order " + laterOrder + " " + services[0]); err != nil {
		return err
	}
	kinds := func(s sight) (all []string) {
		for _, o := range s.Overrides {
			all = append(all, o.Kind)
		}
		return all
	}
	if err := f.await("all members know of an order that not all can obey", func(s sight) bool {
		if s.build == "next" {
			return slices.Equal(kinds(s), []string{laterOrder})
		}
		return healthy(s) && slices.Equal(kinds(s), []string{laterNumber})
	}); err != nil {
		return err
	}
	for _, b := range builds {
		for _, m := range f.members[:len(builds)] {
			if err := f.operate(b, m); err != nil {
				return fmt.Errorf("murmurctl of the %s version at the console of %s: %w", b.name, m.name, err)
			}
		}
	}
	present := slices.IndexFunc(builds, func(b built) bool { return b.name == "present" })
	if err := f.members[present].send("revoke " + services[0]); err != nil {
		return err
	}
	return f.await("an order that a member did not know was revoked there, and is over everywhere", func(s sight) bool { return len(s.Overrides) == 0 })
}

// operate places an override with murmurctl, finds it in the list, and revokes it.
func (f *fleet) operate(b built, m *member) error {
	ctl := func(args ...string) (string, error) {
		args = append(args, "-console", m.latest().Console)
		if args[0] != "list" {
			args = append(args, "-key", f.key, "-cluster", "compat", "-author", "ann", "-reason", "to see who obeys")
		}
		out, err := exec.CommandContext(context.Background(), b.murmurctl, args...).CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("%s: %w: %s", args[0], err, out)
		}
		return string(out), nil
	}
	placed, err := ctl("place", "-kind", "retries-off", "-service", services[1])
	if err != nil {
		return err
	}
	_, id, _ := strings.Cut(strings.TrimSpace(placed), ", ID ")
	listed, err := ctl("list")
	switch {
	case err != nil:
		return err
	case id == "" || !strings.Contains(listed, id):
		return errors.New("the order is not in the list: " + listed)
	case b.name == "released" && m.build == "next": // They are two releases apart, so the kind has no name there.
	case !strings.Contains(listed, laterOrder) && !strings.Contains(listed, laterNumber):
		return errors.New("an order of a later kind is not in the list: " + listed)
	}
	_, err = ctl("revoke", "-id", id)
	return err
}

// hasBaseline reports whether enough calls have succeeded to establish a baseline.
func hasBaseline(s sight) bool {
	for _, service := range services {
		if s.Calls[service].Good < 30 {
			return false
		}
	}
	return true
}

// healthy reports whether calls are unthrottled and succeed.
func healthy(s sight) bool {
	for _, e := range s.Endpoints {
		if e.AdmitRatio < 1 || s.Calls[e.Service].Last != "ok" {
			return false
		}
	}
	return len(s.Endpoints) == len(services)
}

// refused reports whether an override refuses the calls.
func refused(s sight) bool {
	for _, e := range s.Endpoints {
		if e.AdmitRatio > 0 || e.DecidedBy != "operator" || s.Calls[e.Service].Last != "refused by operator" {
			return false
		}
	}
	return len(s.Endpoints) == len(services)
}
