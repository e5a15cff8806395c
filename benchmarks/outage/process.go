package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// jobVariable is the environment variable that passes a job to a child process, as JSON.
const jobVariable = "OUTAGE_JOB"

// A job is the part of one process in a trial under load.
type job struct {
	Scenario scenario
	Addr     string    // of the server
	Start    time.Time // the origin of the trial's times
	Client   *int      // index in loadClients; nil for the server
}

// runProcess runs a job in a copy of this program, and returns the JSON values that it has printed
// and its CPU time. The end of ctx kills the process, which is not an error.
func runProcess[T any](ctx context.Context, j job) (values []T, cpu time.Duration, _ error) {
	self, err := os.Executable()
	if err != nil {
		return nil, 0, err
	}
	encoded, err := json.Marshal(j)
	if err != nil {
		return nil, 0, err
	}
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(os.Environ(), jobVariable+"="+string(encoded))
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Start(); err != nil {
		return nil, 0, err
	}
	if err := cmd.Wait(); err != nil && ctx.Err() == nil {
		return nil, 0, fmt.Errorf("%w: %s", err, &stderr)
	}
	for d := json.NewDecoder(&stdout); d.More(); {
		var v T
		if err := d.Decode(&v); err != nil {
			return nil, 0, err
		}
		values = append(values, v)
	}
	return values, cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}

// runJob is the main function of a child process.
func runJob(ctx context.Context, _ []string, stdout, _ io.Writer) error {
	var j job
	if err := json.Unmarshal([]byte(os.Getenv(jobVariable)), &j); err != nil {
		return fmt.Errorf("%s: %w", jobVariable, err)
	}
	if j.Client == nil {
		return serveLoad(ctx, j, json.NewEncoder(stdout))
	}
	return generateLoad(ctx, j, json.NewEncoder(stdout))
}
