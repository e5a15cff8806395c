package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// TestMain runs the program itself if the test below has started it.
func TestMain(m *testing.M) {
	if os.Getenv("GOSSIP_CLUSTER") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// TestProgram runs two replicas as separate processes. They call a payments service that fails
// intermittently, find each other, and shut down cleanly.
func TestProgram(t *testing.T) {
	var asked atomic.Int64
	payments := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if asked.Add(1)%3 == 1 {
			http.Error(w, "out of luck", http.StatusInternalServerError)
			return
		}
		io.WriteString(w, "paid")
	}))
	defer payments.Close()
	key := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(key, bytes.Repeat([]byte{7}, 32), 0o600); err != nil {
		t.Fatal(err)
	}
	pid := os.Getpid()
	address := func(n int) string { return fmt.Sprintf("127.%d.%d.%d", 64+pid>>14&63, pid>>6&255, 1+pid<<2&252+n) } // addresses that no other test uses
	var all []*exec.Cmd
	for n := range 2 {
		ip := address(n)
		cmd := exec.Command(os.Args[0], "-payments", payments.URL, "-listen", ip+":8080", "-debug", ip+":6060", "-gossip", ip+":7960")
		cmd.Env = append(os.Environ(), "GOSSIP_CLUSTER=shop", "GOSSIP_SEEDS="+address(0)+":7960", "GOSSIP_KEY_FILE="+key)
		cmd.Stderr = t.Output()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill() })
		all = append(all, cmd)
	}
	get := func(url string) string {
		req, err := http.NewRequest(http.MethodGet, url, nil)
		if err != nil {
			return err.Error()
		}
		req.Header.Set("Accept", "text/plain;version=1.0.0;escaping=allow-utf-8,*/*;q=0.1") // like Prometheus 3, which accepts dots in names
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return resp.Status + " " + string(body)
	}
	until := func(url, want string) {
		t.Helper()
		for last, end := "", time.Now().Add(time.Minute); !strings.Contains(last, want); last = get(url) {
			if time.Now().After(end) {
				t.Fatalf("%s never has %q: %s", url, want, last)
			}
		}
	}
	manifest, err := os.ReadFile("../../kubernetes/deployment.yaml")
	if err != nil {
		t.Fatal(err)
	}
	probe := regexp.MustCompile(`readinessProbe:[^\n]*\n\s+httpGet: {path: (\S+), port: http}`).FindSubmatch(manifest)
	if probe == nil {
		t.Fatal("the manifest has no readiness probe")
	}
	for n := range all {
		until("http://"+address(n)+":8080"+string(probe[1]), "200 OK")
		until("http://"+address(n)+":8080/checkout", "200 OK paid")
		for range 20 {
			if got := get("http://" + address(n) + ":8080/checkout"); got != "200 OK paid" {
				t.Errorf("checkout: %s", got)
			}
		}
		until("http://"+address(n)+":6060/metrics", `murmuration_client_call_duration_seconds_count{`)
		until("http://"+address(n)+":6060/debug/murmuration/api/v1/health", `"members":2`)
	}
	for _, cmd := range all {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("it ends with %v", err)
		}
	}
}
