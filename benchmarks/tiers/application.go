//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/benchmarks/internal/program"
)

// An application is the pods of one client in one trial.
type application struct {
	client    client
	store     *store
	logs      string // folder; empty if logs are not kept
	children  []*program.Process
	pods      [tierCount][]processSet
	frontends []*grpc.ClientConn
	hangsUp   bool // see scenario.hangsUp
}

// start starts the tiers, beginning with the leaves. Call close even if it fails.
func (a *application) start(ctx context.Context, c client, f fault) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := a.store.reset(ctx); err != nil {
		return err
	}
	a.client = c
	config := podConfig{Client: c.name, Deadline: f.deadline, Cache: a.store.cacheAddr, Database: a.store.databaseURL}
	var backends processSet
	for _, t := range []tier{leaf, middle, frontend} {
		config.Tier = t
		config.Work = f.workAt(t)
		var addrs []string
		for i := range podCount[t] {
			status, err := a.startPod(ctx, t.podName(i), config)
			if err != nil {
				return err
			}
			addrs = append(addrs, status.Addr)
			if status.GossipAddr != "" {
				config.Seeds = append(config.Seeds, status.GossipAddr)
			}
			for _, pid := range status.Backends {
				backend, _ := os.FindProcess(pid) // It cannot fail on Unix.
				backends = append(backends, backend)
			}
		}
		config.Next = addrs
	}
	a.pods[database] = []processSet{backends}
	for _, addr := range config.Next {
		conn, err := grpc.NewClient(addr, plaintext)
		if err != nil {
			return err
		}
		conn.Connect()
		a.frontends = append(a.frontends, conn)
	}
	return nil
}

// startPod runs this program as a pod, and waits until it is ready.
func (a *application) startPod(ctx context.Context, name string, config podConfig) (podStatus, error) {
	text, err := json.Marshal(config)
	if err != nil {
		return podStatus{}, err
	}
	// This path leads to the running program even if a new build has replaced its file.
	cmd := exec.CommandContext(context.WithoutCancel(ctx), "/proc/self/exe")
	cmd.Args = []string{"tiers", config.Client, name} // only for process listings
	cmd.Env = append(os.Environ(), fmt.Sprint("GOMAXPROCS=", max(config.Procs, 1)), podVariable+"="+string(text))
	// Where Linux schedules by session, a pod then competes for the cores as a container does.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
	var logFile string
	if a.logs != "" {
		logFile = filepath.Join(a.logs, name+".log")
	}
	ready := make(chan podStatus, 1)
	p, err := program.Start(cmd, cmd.Start, logFile, func(s podStatus) { ready <- s })
	if err != nil {
		return podStatus{}, err
	}
	a.children = append(a.children, p)
	a.pods[config.Tier] = append(a.pods[config.Tier], processSet{cmd.Process})
	select {
	case status := <-ready:
		return status, nil
	case <-p.Done:
		return podStatus{}, a.checkAlive()
	case <-ctx.Done():
		return podStatus{}, ctx.Err()
	}
}

// checkAlive returns an error if a pod has exited.
func (a *application) checkAlive() error {
	for _, p := range a.children {
		if !p.Alive() {
			return fmt.Errorf("%v has ended (%v)\n%s", p.Cmd.Args, p.Cmd.ProcessState, strings.Join(p.Log(), "\n"))
		}
	}
	return nil
}

// cpuTimes returns the CPU time that each tier has used so far.
func (a *application) cpuTimes() (times [tierCount]time.Duration) {
	for t, pods := range a.pods {
		for _, p := range pods {
			times[t] += p.cpuTime()
		}
	}
	return times
}

func (a *application) close() {
	for _, conn := range a.frontends {
		_ = conn.Close()
	}
	for _, p := range a.children {
		p.Signal(os.Kill)
	}
	for _, p := range a.children {
		<-p.Done
	}
}
