package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"
)

// output is the result of a command.
type output struct {
	text string
	took time.Duration
	err  error
}

// run runs the command as a reader would; see dir.
func (m *mark) run(ctx context.Context, stderr io.Writer) output {
	var printed, errOutput bytes.Buffer
	c := exec.CommandContext(ctx, "sh", "-ec", m.command)
	c.Dir = m.dir()
	c.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -count=1") // disables the test cache
	c.Stdout, c.Stderr = &printed, io.MultiWriter(stderr, &errOutput)
	// Interrupt the whole process group, so that the children of go run and go test clean up too.
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGINT) }
	c.WaitDelay = 10 * time.Second
	began := time.Now()
	err := c.Run()
	o := output{text: tidy(printed.String()), took: time.Since(began).Round(time.Second), err: err}
	switch {
	case err != nil:
	case strings.Contains(errOutput.String()+printed.String(), "no tests to run"):
		o.err = errors.New("there is no such test")
	case strings.Contains(printed.String(), "--- SKIP: "):
		o.err = errors.New("a test was skipped")
	}
	if o.err != nil {
		o.text += errOutput.String()
	}
	return o
}

// markdown returns tables unchanged, and wraps other output in a fence.
func markdown(printed string) string {
	if strings.HasPrefix(printed, "|") || strings.Contains(printed, "\n|") {
		return "\n" + printed + "\n"
	}
	return "```\n" + printed + "```\n"
}

// report writes the output, together with the sentence that quotes it, if there is one.
func (m *mark) report(w io.Writer, o output) error {
	fmt.Fprintf(w, "\n## %s:%d\n\n```sh\n%s\n```\n\n", m.file, m.line, m.command)
	if m.quoted != "" {
		fmt.Fprintf(w, "> %s\n\n", strings.ReplaceAll(m.quoted, "\n", "\n> "))
	}
	if l := missing(m.quoted, o.text); o.err == nil && len(l) > 0 {
		fmt.Fprintf(w, "**Not printed: %s.** ", strings.Join(l, ", "))
	}
	if o.err != nil {
		fmt.Fprintf(w, "**It failed: %v.** ", o.err)
	}
	_, err := fmt.Fprintf(w, "It took %v.\n\n%s\n", o.took, strings.TrimSpace(markdown(o.text)))
	return err
}

// about returns a table of the versions and the machine that the figures depend on.
func about(ctx context.Context) string {
	query := func(name string, args ...string) string {
		b, err := exec.CommandContext(ctx, name, args...).Output()
		if err != nil {
			return "unknown"
		}
		return strings.TrimSpace(string(b))
	}
	// List memberlist and the direct dependencies, which include the compared libraries.
	versions := query("go", "list", "-m", "-f",
		`{{if not (or .Main .Replace (and .Indirect (ne .Path "github.com/hashicorp/memberlist")))}}{{.Path}} {{.Version}}{{end}}`, "all")
	commit := query("git", "rev-parse", "--short", "HEAD")
	if query("git", "status", "--porcelain", "--", ":/*.go") != "" { // Pages change during the run.
		commit += ", and changes"
	}
	return fmt.Sprintf("| date | %s |\n|---|---|\n| commit | %s |\n| Go | %s, %s/%s |\n| machine | %d cores, %s |\n| libraries | %s |\n",
		time.Now().Format(time.DateOnly), commit,
		strings.TrimPrefix(runtime.Version(), "go"), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), processor(),
		strings.NewReplacer("\n", ", ", "github.com/", "").Replace(versions))
}

// processor returns the CPU model from /proc/cpuinfo.
func processor() string {
	info, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(info)) {
		if key, model, _ := strings.Cut(line, ":"); strings.TrimSpace(key) == "model name" {
			return strings.TrimSpace(model)
		}
	}
	return "of an unknown model"
}
