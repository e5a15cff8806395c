package compat

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"strings"
	"sync"

	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
)

// member is a process that runs the member program of some build.
type member struct {
	*program.Process
	build string
	name  string

	mu  sync.Mutex
	now sight // what it has said last
}

// sight is what the tests read of what a member sees. The program in folder member writes it.
type sight struct {
	Addr   string `json:"addr"`
	Health struct {
		Mode            string            `json:"mode"`
		Reason          string            `json:"reason"`
		Members         int               `json:"members"`
		Drifting        int               `json:"drifting"`
		LostTicks       int               `json:"lost_ticks"`
		Malformed       map[string]uint64 `json:"malformed"`
		DecryptFailures uint64            `json:"decrypt_failures"`
		LabelMismatches uint64            `json:"label_mismatches"`
	} `json:"health"`
	Endpoints []struct {
		Service   string  `json:"service"`
		Phi       float64 `json:"phi"`
		DecidedBy string  `json:"decided_by"`
		Fresh     int     `json:"fresh"`
	} `json:"endpoints"`
	Overrides []struct {
		Kind string `json:"kind"`
	} `json:"overrides"`
	Console string `json:"console"`
	Sharing int    `json:"sharing"`
	Calls   map[string]struct {
		Good int    `json:"good"`
		Last string `json:"last"`
	} `json:"services"`

	build  string          // of the member
	dimmed map[string]bool // services that the cluster has held back since forget was called
}

// start starts a member, which lives no longer than ctx. It calls heard whenever it has said
// something, and when it has ended.
func start(ctx context.Context, name string, b built, args []string, heard func()) (*member, error) {
	m := &member{build: b.name, name: name}
	cmd := exec.CommandContext(ctx, b.program, args...)
	var err error
	if m.Process, err = program.Start(cmd, cmd.Start, "", func(s sight) { m.hear(s); heard() }); err != nil {
		return nil, err
	}
	go func() { <-m.Done; heard() }()
	return m, nil
}

// hear records a status.
func (m *member) hear(now sight) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now.build, now.dimmed = m.build, maps.Clone(m.now.dimmed)
	for _, e := range now.Endpoints {
		if e.DecidedBy == "cluster" && e.Phi < 1 {
			if now.dimmed == nil {
				now.dimmed = map[string]bool{}
			}
			now.dimmed[e.Service] = true
		}
	}
	m.now = now
}

// forget forgets which services the cluster has held back.
func (m *member) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.dimmed = nil
}

func (m *member) tell(command string) error {
	_, err := fmt.Fprintln(m.Input, command)
	return err
}

// fault is what must never happen between two builds, or nil.
func (m *member) fault() error {
	if !m.Alive() {
		return errors.Join(fmt.Errorf("%s exited unexpectedly:\n%s", m.name, strings.Join(m.Log(), "\n")), m.Err)
	}
	h := m.look().Health
	malformed := uint64(0)
	for _, n := range h.Malformed {
		malformed += n
	}
	if malformed+h.DecryptFailures+h.LabelMismatches > 0 {
		return fmt.Errorf("%s does not understand others: messages that were malformed: %v, that no key decrypts: %d, of another cluster: %d",
			m.name, h.Malformed, h.DecryptFailures, h.LabelMismatches)
	}
	return nil
}

// look returns what the member has said last.
func (m *member) look() sight {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}
