// Package command has the parts that the commands of this module share: signal handling, exit
// statuses, and the measurement of scheduling lag.
package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// Main calls run with a context that SIGINT and SIGTERM cancel. If run returns an error, Main
// prints it and exits with status 1, or with the code of an ExitError.
func Main(name string, run func(ctx context.Context, args []string, stdout, stderr io.Writer) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) { // Package flag has already printed the help.
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		code := 1
		if exit, ok := errors.AsType[*ExitError](err); ok {
			code = exit.Code
		}
		os.Exit(code)
	}
}

// ExitError is an error that sets the exit status.
type ExitError struct {
	Code int
	Err  error
}

func (e *ExitError) Error() string { return e.Err.Error() }
func (e *ExitError) Unwrap() error { return e.Err }
