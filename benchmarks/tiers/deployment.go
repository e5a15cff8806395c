//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
)

const askInterval = time.Second // between two questions to a member, and the time that it has to respond

var memberCount = [...]int{frontend: 6, middle: 2, leaf: 3}

// A deployment is the application of one scenario, all of whose pods are members.
type deployment struct {
	application
	provider  *provider
	members   []*member
	jobConfig podConfig

	asking sync.WaitGroup
}

// A member is a pod of a deployment, with what it has said.
type member struct {
	name, program string
	podStatus
	process *program.Process
	samples []sample // complete once the deployment has stopped asking
}

type sample struct {
	at time.Time
	view
}

// start starts the tiers, beginning with the leaves. Call close even if it fails.
func (d *deployment) start(ctx context.Context, s scenario) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := d.store.reset(ctx); err != nil {
		return err
	}
	d.client = memberClient
	config := podConfig{Client: memberClient.name, Deadline: s.deadline, Cache: d.store.cacheAddr, Database: d.store.databaseURL}
	config.Unguarded = s.unguarded
	if s.throttles {
		config.Provider = d.provider.Listener.Addr().String()
	}
	var backends processSet
	for _, t := range []tier{leaf, middle, frontend} {
		config.Tier = t
		config.Program = t.String()
		config.Work = s.workAt(t)
		if t == middle { // The job calls the leaves too.
			d.jobConfig = config
			d.jobConfig.Program = jobName
			d.jobConfig.IP = "127.0.9.1"
		}
		var addrs []string
		for i := range memberCount[t] {
			config.IP = fmt.Sprintf("127.0.%d.%d", t+1, i+1)
			m, err := d.startMember(ctx, t.podName(i), config)
			if err != nil {
				return err
			}
			addrs = append(addrs, m.Addr)
			config.Seeds = append(config.Seeds, m.GossipAddr)
			for _, pid := range m.Backends {
				backend, _ := os.FindProcess(pid) // It cannot fail on Unix.
				backends = append(backends, backend)
			}
		}
		config.Next = addrs
	}
	d.pods[database] = []processSet{backends}
	for _, addr := range config.Next {
		conn, err := grpc.NewClient(addr, plaintext)
		if err != nil {
			return err
		}
		conn.Connect()
		d.frontends = append(d.frontends, conn)
	}
	return nil
}

func (d *deployment) startMember(ctx context.Context, name string, config podConfig) (*member, error) {
	status, err := d.startPod(ctx, name, config)
	if err != nil {
		return nil, err
	}
	m := &member{name: name, program: config.Program, podStatus: status, process: d.children[len(d.children)-1]}
	d.members = append(d.members, m)
	return m, nil
}

// watch asks a member for its view until ctx ends. A question without a response leaves no sample.
func (d *deployment) watch(ctx context.Context, m *member) {
	d.asking.Go(func() {
		client := &http.Client{Transport: newHTTPTransport(), Timeout: askInterval}
		defer client.CloseIdleConnections()
		for next := time.Now(); sleep(ctx, time.Until(next)); next = next.Add(askInterval) {
			if v, err := m.ask(ctx, client); err == nil {
				m.samples = append(m.samples, sample{time.Now(), v})
			}
		}
	})
}

func (m *member) ask(ctx context.Context, client *http.Client) (v view, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.InternalAddr+viewPath, nil)
	if err != nil {
		return v, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return v, err
	}
	defer func() { _ = resp.Body.Close() }()
	err = json.NewDecoder(resp.Body).Decode(&v)
	return v, err
}
