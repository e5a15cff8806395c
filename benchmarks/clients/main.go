// Command clients runs the test suites of other projects with Murmuration's clients and with plain
// ones, and reports the tests whose results differ. See README.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"
)

func main() {
	suite := flag.String("suite", "", "run only this suite: "+names())
	tests := flag.String("run", "", "run only the tests that match this `pattern`, as with go test")
	perHost := flag.Bool("per-host", false, "send HTTP requests by a failoverhttp.PerHost, and not by a Transport for each server")
	if flag.Parse(); *perHost {
		group = "perhost"
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	unexpected, err := run(ctx, *suite, *tests)
	stop()
	switch {
	case err != nil:
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	case unexpected > 0:
		fmt.Printf("%d differences are not as documented in known.go\n", unexpected)
		os.Exit(1)
	}
	fmt.Println("all as documented")
}

// run runs the suite of that name, or all, and returns how many differences are not as documented.
func run(ctx context.Context, name, tests string) (unexpected int, err error) {
	ran := false
	for _, s := range suites {
		if name != "" && s.name != name {
			continue
		}
		ran = true
		began := time.Now()
		fmt.Println(s.name, s.module)
		r, err := s.compare(ctx, tests)
		if err != nil {
			return 0, fmt.Errorf("%s: %w", s.name, err)
		}
		if tests != "" {
			r.gone = nil // Most documented tests did not run.
		}
		fmt.Printf("%s  %d tests in %v\n\n", r, r.tests, time.Since(began).Round(time.Second))
		unexpected += r.unexpected()
	}
	if !ran {
		return 0, fmt.Errorf("there is no suite %q, only %s", name, names())
	}
	return unexpected, nil
}

func names() string {
	var all []string
	for _, s := range suites {
		all = append(all, s.name)
	}
	return strings.Join(all, ", ")
}

// compare runs the tests of a suite that match the pattern.
func (s suite) compare(ctx context.Context, pattern string) (*result, error) {
	dir, err := os.MkdirTemp("", "clients-")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	w := &workspace{dir: dir, overlay: map[string]string{}}
	binaries, err := w.build(ctx, s)
	if err != nil {
		return nil, err
	}
	r := newResult(s.name, documented)
	for _, b := range binaries {
		b.flags = s.flags
		if err := b.compare(ctx, pattern, r); err != nil {
			return nil, fmt.Errorf("%s: %w", b.pkg, err)
		}
	}
	return r, nil
}

// compare runs a package's tests with the plain client and with Murmuration's, and then reruns
// those that differ in isolation.
func (b binary) compare(ctx context.Context, pattern string, r *result) error {
	p, err := b.all(ctx, plain, 2*time.Minute, pattern, nil)
	if err != nil {
		return err
	}
	r.tests += len(p.outcomes)
	idleTimeout := 4*p.maxIdle + time.Minute
	expected := r.expected(p)
	g, err := b.all(ctx, group, idleTimeout, pattern, expected)
	if err != nil {
		return err
	}
	for t := range p.outcomes {
		if slices.ContainsFunc(expected, func(known string) bool { return covers(known, t) }) {
			g.outcomes[t] = failed // as documented
		}
	}
	for _, test := range each(worse(p, g), isolate) {
		idleTimeout := idleTimeout
		found, err := examine(test, g, func(by mode) (report, error) {
			r, err := b.run(ctx, by, idleTimeout, "-test.run="+only(test))
			if by == plain {
				idleTimeout = 4*r.maxIdle + 10*time.Second // This is often much shorter than for the whole suite.
			}
			return r, err
		})
		if err != nil {
			return err
		}
		r.add(found)
	}
	return nil
}
