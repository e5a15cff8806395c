// Package compat has members of several versions of the library share one cluster: the
// released one, the present checkout, and the next release that may follow it. Fleets are
// upgraded member by member, so they have to act as one meanwhile.
//
//	go test -count=1 -v ./compat
//
// Go does not know that the result depends on the library's source: without -count=1 it may
// be an old one.
package compat

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

// built is a version of the member program, and of murmurctl.
type built struct{ name, program, murmurctl string }

func TestReleasesTogether(t *testing.T) {
	if testing.Short() {
		t.Skip("builds three programs and takes half a minute")
	}
	tree := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "../../.ci/unpack-released", tree).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	checkout := absolute(t, "../..")
	released := build(t, "released", tree, nil)
	present := build(t, "present", checkout, nil)
	next := build(t, "next", checkout, nextRelease)
	for _, c := range []struct {
		each   int // members of a build
		builds []built
	}{
		{3, []built{released, present}},
		{2, []built{next, present, released}},
	} {
		var names []string
		for _, b := range c.builds {
			names = append(names, b.name)
		}
		t.Run(strings.Join(names, ", "), func(t *testing.T) {
			t.Parallel()
			together(t, c.each, c.builds)
		})
	}
}

// together runs a fleet of some builds. If it fails on a machine that is too busy it is run
// once more, and tells nothing if that is no better.
func together(t *testing.T, each int, builds []built) {
	for again := false; ; again = true {
		busy, err := attempt(t, each, builds)
		var slow *slowError
		switch {
		case err == nil:
			return
		case busy == "" || !errors.As(err, &slow):
			t.Fatal(err)
		case again:
			t.Skipf("this machine is too busy to tell, twice: %s\n%v", busy, err)
		}
		t.Logf("once more, for this machine was busy: %s\n%v", busy, err)
	}
}

func attempt(t *testing.T, each int, builds []built) (busy string, err error) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stopMeasuring := command.MeasureLag(100 * time.Millisecond)
	f, err := newFleet(ctx, t, each, builds)
	if err == nil {
		err = f.incident(builds)
	}
	err = errors.Join(err, f.stop())
	return busyReason(stopMeasuring(), f.members), err
}
