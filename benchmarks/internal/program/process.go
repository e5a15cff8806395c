package program

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
)

// A Process is a running replica program. Its methods are safe for concurrent use.
type Process struct {
	Cmd   *exec.Cmd
	Input io.WriteCloser // takes commands; closing it makes the replica leave
	Done  chan struct{}  // closed when the process has exited and all of its output has been read
	Err   error          // why the process failed; valid once Done is closed

	mu  sync.Mutex
	log []string
}

// Start starts cmd by calling start, which is usually cmd.Start. It decodes each status line and
// passes it to onStatus, from a single goroutine. If logFile is not empty, the replica's log is also
// written to that file.
func Start[S any](cmd *exec.Cmd, start func() error, logFile string, onStatus func(S)) (*Process, error) {
	stdin, errIn := cmd.StdinPipe()
	stdout, errOut := cmd.StdoutPipe()
	stderr, errLog := cmd.StderrPipe()
	if err := errors.Join(errIn, errOut, errLog); err != nil {
		return nil, err
	}
	if logFile == "" {
		logFile = os.DevNull
	}
	log, err := os.Create(logFile)
	if err != nil {
		return nil, err
	}
	if err := start(); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	p := &Process{Cmd: cmd, Input: stdin, Done: make(chan struct{})}
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(stderr); lines.Scan(); {
			fmt.Fprintln(log, lines.Text())
			p.mu.Lock()
			p.log = append(p.log, lines.Text())
			p.mu.Unlock()
		}
	})
	go func() {
		defer close(p.Done)
		err := decodeAll(stdout, onStatus)
		if err != nil {
			p.Signal(os.Kill)
		}
		reading.Wait()
		p.Err = errors.Join(err, cmd.Wait(), log.Close())
	}()
	return p, nil
}

func decodeAll[S any](r io.Reader, onStatus func(S)) error {
	for in := json.NewDecoder(r); in.More(); {
		var status S
		if err := in.Decode(&status); err != nil {
			return fmt.Errorf("unreadable status: %w", err)
		}
		onStatus(status)
	}
	return nil
}

// Signal sends a signal to the process. It does nothing if the process has exited.
func (p *Process) Signal(s os.Signal) { _ = p.Cmd.Process.Signal(s) }

// Alive reports whether Done is still open.
func (p *Process) Alive() bool {
	select {
	case <-p.Done:
		return false
	default:
		return true
	}
}

// Log returns the lines that the replica has logged so far. The caller must not modify them.
func (p *Process) Log() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log
}
