package network

import (
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// isolate moves the calling thread into new namespaces, and returns its network namespace file.
func isolate() (string, error) {
	if err := unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWUTS); err != nil {
		return "", fmt.Errorf("cannot make namespaces: %w", err)
	}
	// Mounts must not propagate to the parent namespace.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return "", fmt.Errorf("cannot make mounts private: %w", err)
	}
	return fmt.Sprintf("/proc/%d/task/%d/ns/net", os.Getpid(), unix.Gettid()), nil
}

func setHostname(name string) error { return unix.Sethostname([]byte(name)) }

// replaceFile bind-mounts a file over another, for the calling thread and its child processes.
func replaceFile(old, by string) error {
	if err := unix.Mount(by, old, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("cannot mount %s over %s: %w", by, old, err)
	}
	return nil
}

// processAttributes returns attributes that kill a process when the thread that started it exits.
func processAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// openTap creates a TAP interface, and returns the file that carries its frames.
func openTap(name string) (*os.File, error) {
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	req, err := unix.NewIfreq(name)
	if err == nil {
		req.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, fmt.Errorf("cannot make the interface %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}
