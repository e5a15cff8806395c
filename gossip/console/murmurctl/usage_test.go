package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// asMurmurctl makes the test binary act as murmurctl.
const asMurmurctl = "TEST_AS_MURMURCTL"

func TestMain(m *testing.M) {
	if os.Getenv(asMurmurctl) != "" {
		main()
	}
	flag.Parse()
	_ = flag.Set("test.parallel", "32") // parallel tests wait for members, and use little CPU
	os.Exit(m.Run())
}

// input is standard input during a test.
func input(t *testing.T, content string) {
	t.Helper()
	f, err := os.Open(write(t, []byte(content)))
	if err != nil {
		t.Fatal(err)
	}
	was := os.Stdin
	os.Stdin = f
	t.Cleanup(func() { os.Stdin = was; _ = f.Close() })
}

// TestSources names logs, consoles and flags in the orders in which people type them.
func TestSources(t *testing.T) {
	a, b := recorded()
	line, err := json.Marshal(a)
	if err != nil {
		t.Fatal(err)
	}
	log, page := write(t, line), consoleOf(t, b)
	input(t, string(line))
	for _, tt := range []struct {
		args   string
		status int
		says   string
	}{
		{log + " -json", 0, `"id":"a/1"`},
		{log + " --service=search", 0, "no record is of the service search, but there are some of payments"},
		{log + " -- -json", 0, "open -json: no such file"},
		{"-json -console " + page + ", " + page, 0, `"id":"b/1"`},
		{page + " -json", 0, `"id":"b/1"`},
		{"-console " + page + ";" + page, 1, "has several URLs"},
		{"-json -", 0, `"id":"a/1"`},
		{"-", 0, "standard input was empty"}, // it has been read
		{filepath.Dir(log), 1, "is a folder; name the files in it"},
		{"–json " + log, 2, "begins with a long dash"},
	} {
		status, out, errs := ctl(t, append([]string{"incidents"}, strings.Fields(tt.args)...)...)
		if status != tt.status || !strings.Contains(out+errs, tt.says) {
			t.Errorf("%s: %d, %s%s", tt.args, status, out, errs)
		}
	}
}

type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("no space left") }

// TestFullDisk checks that a failed write of the output is an error, and that keygen still says
// where the new key is.
func TestFullDisk(t *testing.T) {
	file, c, page := operator(t)
	next := filepath.Join(t.TempDir(), "next.pem")
	for _, args := range [][]string{
		{"list", "-console", page},
		{"public", "-key", file},
		{"keygen", "-out", next},
		{"place", "-console", page, "-key", file, "-cluster", "shop", "-kind", "freeze", "-service", "payments", "-author", "ada", "-reason", "x"},
	} {
		var errs bytes.Buffer
		if status := run(t.Context(), args, full{}, &errs); status != 1 || !strings.Contains(errs.String(), "no space left") {
			t.Errorf("%s: %d, %s", args[0], status, &errs)
		}
		if args[0] == "keygen" && !strings.Contains(errs.String(), "murmurctl public -key "+next) || args[0] == "place" && !strings.Contains(errs.String(), "done, but") {
			t.Error(&errs)
		}
	}
	if len(c.Overrides()) != 1 {
		t.Error("the order was not placed")
	}
}

// TestInterrupt interrupts murmurctl while it is blocked on a pipe.
func TestInterrupt(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("a test cannot interrupt another process there")
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	ctl := exec.CommandContext(t.Context(), self, "incidents")
	ctl.Env = append(os.Environ(), asMurmurctl+"=1")
	pipe, err := ctl.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	// A shell has its jobs in the background ignore interrupts, and their children inherit that unless they listen for them.
	_, stop := signal.NotifyContext(t.Context(), os.Interrupt)
	err = ctl.Start()
	if stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(pipe, strings.Repeat("\n", 1<<20)); err != nil { // more than a pipe holds, so it reads
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- ctl.Wait() }()
	for {
		_ = ctl.Process.Signal(os.Interrupt)
		select {
		case <-ended:
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func TestToken(t *testing.T) {
	file, c, page := operator(t)
	t.Setenv("MURMURCTL_TOKEN", "Bearer s3cret") // as the header has it
	order := []string{"place", "-console", " " + page + "\n", "-key", file, "-cluster", "shop", "-kind", "freeze", "-service", "payments", "-author", "ada", "-reason", "x"}
	if status, _, errs := ctl(t, append(order, "-for", "25h")...); status != 1 || !strings.Contains(errs, "-for is 25h0m0s; it must be") {
		t.Errorf("%d, %s", status, errs)
	}
	if status, _, errs := ctl(t, order...); status != 0 || len(c.Overrides()) != 1 {
		t.Errorf("%d, %s", status, errs)
	}
}

// TestBadResponses queries servers that are not working consoles. With several consoles, the error
// must name the faulty one.
func TestBadResponses(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasPrefix(r.URL.Path, "/half/"):
			w.Header().Set("Content-Length", "1000")
		case strings.HasPrefix(r.URL.Path, "/proxy/"):
			w.WriteHeader(http.StatusBadGateway)
			_, _ = io.WriteString(w, strings.Repeat("<p>Bad Gateway</p>", 1000))
		}
		_, _ = io.WriteString(w, "[{")
	}))
	defer s.Close()
	for path, says := range map[string]string{"/half/": "the response of " + s.URL + "/half/ was cut off", "/proxy/": s.URL + "/proxy/ responded with 502", "/": "is not that of a console"} {
		if status, _, errs := ctl(t, "incidents", "-console", s.URL+path); status != 1 || !strings.Contains(errs, says) || len(errs) > 500 {
			t.Errorf("%s: %d, %s", path, status, errs)
		}
	}
}

// TestUnresponsiveConsole queries a console that accepts the connection but never responds.
func TestUnresponsiveConsole(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer s.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond) // in place of the default timeout
	defer cancel()
	if _, err := (&remote{at: s.URL}).list(ctx); err == nil || !strings.Contains(err.Error(), s.URL+"/ did not respond within") {
		t.Error(err)
	}
}

// TestSudo checks the default author of an override that is placed under sudo.
func TestSudo(t *testing.T) {
	t.Setenv("SUDO_USER", "")
	self := login()
	t.Setenv("SUDO_USER", "ada")
	want := self
	if os.Getuid() == 0 {
		want = "ada"
	}
	if got := login(); got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
