//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// tools are the installed programs that the harness runs.
type tools struct {
	redis, initdb, postgres string
	user                    *syscall.Credential // that runs them; nil means the current user
}

// findTools returns an error that names every missing program.
func findTools() (tools, error) {
	redis, errRedis := findProgram("redis-server", "redis-server")
	initdb, errInit := findProgram("initdb", "postgresql")
	postgres, errPostgres := findProgram("postgres", "postgresql")
	account, errUser := unprivilegedUser()
	return tools{redis, initdb, postgres, account}, errors.Join(errRedis, errInit, errPostgres, errUser)
}

func findProgram(name, debianPackage string) (string, error) {
	if path, err := exec.LookPath(name); err == nil {
		return path, nil
	}
	// Debian installs PostgreSQL's server programs outside the PATH.
	if paths, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name); len(paths) > 0 {
		return paths[len(paths)-1], nil
	}
	return "", fmt.Errorf("%s is missing; install the Debian package %s", name, debianPackage)
}

// unprivilegedUser returns another user if the harness is root, which PostgreSQL does not accept.
func unprivilegedUser() (*syscall.Credential, error) {
	if os.Geteuid() != 0 {
		return nil, nil
	}
	u, err := user.Lookup("nobody")
	if err != nil {
		return nil, err
	}
	uid, errUser := strconv.ParseUint(u.Uid, 10, 32)
	gid, errGroup := strconv.ParseUint(u.Gid, 10, 32)
	return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, errors.Join(errUser, errGroup)
}
