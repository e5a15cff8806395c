package network

import (
	"bytes"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
)

// thread is an OS thread with its own network, mount and UTS namespaces, which its child processes
// inherit. The namespaces are anonymous, so the kernel removes them when the thread and its
// children have exited, even if this process crashes.
type thread struct {
	work  chan func()
	ended chan struct{}
	net   string // path of its network namespace file
}

func newThread() (*thread, error) {
	t := &thread{work: make(chan func()), ended: make(chan struct{})}
	isolated := make(chan error)
	go func() {
		defer close(t.ended)
		runtime.LockOSThread() // never unlocked, so the thread exits with this goroutine
		var err error
		t.net, err = isolate()
		isolated <- err
		if err != nil {
			return
		}
		for f := range t.work {
			f()
		}
	}()
	return t, <-isolated
}

// do runs f on the thread. Processes and sockets that f creates belong to the thread's namespaces.
func (t *thread) do(f func() error) error {
	done := make(chan error, 1)
	t.work <- func() { done <- f() }
	return <-done
}

// run runs a command on the thread, with its input.
func (t *thread) run(input string, name string, args ...string) (string, error) {
	var out bytes.Buffer
	err := t.do(func() error {
		cmd := exec.Command(name, args...) //nolint:noctx // ip and nft take milliseconds, and must not be cut off when the hosts are removed
		cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &out
		return cmd.Run()
	})
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", name, err, strings.TrimSpace(out.String()))
	}
	return out.String(), nil
}

// ip runs ip commands, one per line, to configure interfaces, addresses and routes.
func (t *thread) ip(lines ...string) error {
	_, err := t.run(strings.Join(lines, "\n")+"\n", "ip", "-batch", "-")
	return err
}

func (t *thread) close() {
	close(t.work)
	<-t.ended
}
