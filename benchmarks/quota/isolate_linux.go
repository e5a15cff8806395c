package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
)

// isolatedVariable is set in the environment once the command runs in its own network namespace.
const isolatedVariable = "QUOTA_ISOLATED"

func isolated() bool { return os.Getenv(isolatedVariable) != "" }

// isolate runs this command again, in a network namespace that has only a loopback interface.
func isolate(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	for _, program := range []struct{ name, from string }{{"ip", "iproute2"}, {"nft", "nftables"}} {
		if _, err := exec.LookPath(program.name); err != nil {
			return fmt.Errorf("%s is not installed (Debian's package %s)", program.name, program.from)
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", `ip link set lo up && exec "$0" "$@"`, self}, args...)...)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.Env = append(os.Environ(), isolatedVariable+"=1")
	cmd.Stdout, cmd.Stderr = stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGTERM}
	err = cmd.Run()
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w; run it as root, in a container with the capability SYS_ADMIN", err)
	}
	return err
}

// The replicas on each side of a partition run as a different user, by which the firewall
// identifies their packets, and have addresses with a common prefix.
var sides = [2]struct {
	user    uint32
	network string
}{{40001, "127.1.0."}, {40002, "127.2.0."}}

func (r *replica) attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: sides[r.side].user, Gid: sides[r.side].user}, Pdeathsig: syscall.SIGKILL}
}

// partition sets whether all packets between the two sides are dropped.
func partition(on bool) error {
	rules := ""
	if on {
		for i, s := range sides {
			rules += fmt.Sprintf("meta skuid %d ip daddr %s0/24 drop\n", s.user, sides[1-i].network)
		}
	}
	cmd := exec.Command("nft", "-f", "-") //nolint:noctx // it takes milliseconds
	cmd.Stdin = strings.NewReader("table ip cut {}\nflush table ip cut\ntable ip cut {\nchain output {\ntype filter hook output priority 0\n" + rules + "}\n}\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w\n%s", err, out)
	}
	return nil
}
