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

// member is a process that runs one version of the replica program.
type member struct {
	*program.Process
	build string
	name  string

	mu  sync.Mutex
	now sight // latest status
}

// sight holds the fields of the replica program's status that the tests use.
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
		Service    string  `json:"service"`
		AdmitRatio float64 `json:"phi"`
		DecidedBy  string  `json:"decided_by"`
		Fresh      int     `json:"fresh"`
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

	build     string          // of the member
	throttled map[string]bool // services that the cluster has throttled since forget was called
}

// start starts a member, which is killed when ctx ends. It calls heard after each status, and when
// the member has exited.
func start(ctx context.Context, name string, b built, args []string, heard func()) (*member, error) {
	m := &member{build: b.name, name: name}
	cmd := exec.CommandContext(ctx, b.program, args...)
	var err error
	if m.Process, err = program.Start(cmd, cmd.Start, "", func(s sight) { m.record(s); heard() }); err != nil {
		return nil, err
	}
	go func() { <-m.Done; heard() }()
	return m, nil
}

// record stores a status.
func (m *member) record(now sight) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now.build, now.throttled = m.build, maps.Clone(m.now.throttled)
	for _, e := range now.Endpoints {
		if e.DecidedBy == "cluster" && e.AdmitRatio < 1 {
			if now.throttled == nil {
				now.throttled = map[string]bool{}
			}
			now.throttled[e.Service] = true
		}
	}
	m.now = now
}

// forget clears the set of throttled services.
func (m *member) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.now.throttled = nil
}

func (m *member) send(command string) error {
	_, err := fmt.Fprintln(m.Input, command)
	return err
}

// fault returns an error if the member has exited or could not decode a message.
func (m *member) fault() error {
	if !m.Alive() {
		return errors.Join(fmt.Errorf("%s exited unexpectedly:\n%s", m.name, strings.Join(m.Log(), "\n")), m.Err)
	}
	h := m.latest().Health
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

// latest returns the member's most recent status.
func (m *member) latest() sight {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.now
}
