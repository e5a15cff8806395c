//go:build !linux

package network

import (
	"errors"
	"os"
	"syscall"
)

var errLinux = errors.New("only Linux has network namespaces")

func isolate() (string, error)                { return "", errLinux }
func setHostname(string) error                { return errLinux }
func replaceFile(_, _ string) error           { return errLinux }
func processAttributes() *syscall.SysProcAttr { return nil }
func openTap(string) (*os.File, error)        { return nil, errLinux }
