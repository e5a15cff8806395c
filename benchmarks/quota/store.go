package main

import (
	"os/exec"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
)

// store is a Redis server.
type store struct{ cmd *exec.Cmd }

func (s *store) start(host *network.Host) error {
	s.cmd = exec.Command("redis-server", "--bind", "127.0.0.1", "--save", "", "--appendonly", "no", "--dir", "/tmp") //nolint:noctx // stop ends it
	if err := host.Start(s.cmd, hostname); err != nil {
		return err
	}
	time.Sleep(time.Second) // Redis starts within milliseconds.
	return nil
}

func (s *store) stop() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
		s.cmd = nil
	}
}
