//go:build !linux

package main

import (
	"context"
	"errors"
	"io"
	"syscall"
)

var errLinux = errors.New("this benchmark needs Linux")

var sides = [2]struct{ network string }{}

func isolated() bool { return false }

func isolate(context.Context, []string, io.Writer, io.Writer) error { return errLinux }

func (r *replica) attributes() *syscall.SysProcAttr { return nil }

func partition(bool) error { return errLinux }
