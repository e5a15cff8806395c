// Package compat tests clusters with members of several versions of the library: the latest
// release, the checkout, and a simulated next release. Such clusters exist during every rolling
// upgrade.
//
//	go test -count=1 -v ./compat
//
// Without -count=1 the result may be cached, because Go does not know that it depends on the
// library's source.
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

// built is one version of the replica program and of murmurctl.
type built struct{ name, program, murmurctl string }

// unpackReleased returns a folder with the source of the latest release.
func unpackReleased(t *testing.T) string {
	t.Helper()
	tree := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), "../../.ci/unpack-released", tree).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return tree
}

func TestReleasesTogether(t *testing.T) {
	if testing.Short() {
		t.Skip("builds three programs and takes half a minute")
	}
	checkout := absolute(t, "../..")
	released := build(t, "released", unpackReleased(t), nil)
	present := build(t, "present", checkout, nil)
	next := build(t, "next", checkout, nextRelease)
	for _, c := range []struct {
		each   int // members per version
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

// together tests a fleet of several versions. If that times out on a busy machine, it tries once
// more.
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
			t.Fatalf("there is no valid result, because two runs timed out: %s\n%v", busy, err)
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
