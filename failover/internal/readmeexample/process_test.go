package readmeexample

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/retry"
)

// The test binary also plays the replicas and the primary. Such a process writes its address as JSON,
// and runs until its input ends. A replica then writes its calls.

const roleVariable = "STANDBYTEST_ROLE"

// role is that of a replica, or that of the primary if it is zero.
type role struct {
	Primary, Standby string
	Seeds            []string
	Check            bool
	Methods          []string // of its calls, in turn
	Every            time.Duration
}

type call struct {
	Method, Server, Err string
	Began, Ended        time.Time
}

func TestMain(m *testing.M) {
	var r role
	switch {
	case json.Unmarshal([]byte(os.Getenv(roleVariable)), &r) != nil:
		m.Run()
	case r.Primary == "":
		runPrimary()
	default:
		if err := runReplica(r); err != nil {
			log.Fatal(err)
		}
	}
}

// runPrimary serves with the fault that its input has named last.
func runPrimary() {
	var fault atomic.Value
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch fault.Load() {
		case "hangs":
			<-r.Context().Done()
		case "503":
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			time.Sleep(10 * time.Millisecond)
			_, _ = io.WriteString(w, "primary")
		}
	}))
	_ = json.NewEncoder(os.Stdout).Encode(s.URL)
	for in, next := json.NewDecoder(os.Stdin), ""; in.Decode(&next) == nil; {
		fault.Store(next)
	}
}

func runReplica(r role) error {
	cluster, err := gossip.Join(context.Background(), gossip.Config{
		Cluster: "shop", Bind: "127.0.0.1:0", Seeds: r.Seeds, Keys: [][]byte{[]byte("a key of 32 bytes, only for test")},
	})
	if err != nil {
		return err
	}
	defer cluster.Close()
	config := failover.Config{
		Cluster:   cluster,
		Endpoints: []failover.Endpoint{{URL: r.Primary}, {URL: r.Standby, Priority: 1}},
		Retry:     retry.Policy{AttemptTimeout: time.Second},
	}
	if r.Check {
		config.HealthCheck = failoverhttp.HealthCheck("/healthz")
	}
	payments, err := failover.New("payments", config)
	if err != nil {
		return err
	}
	client := &http.Client{Timeout: 10 * time.Second}
	client.Transport = failoverhttp.NewTransport(payments, client.Transport).Only("127.0.0.1")
	out := json.NewEncoder(os.Stdout)
	_ = out.Encode(cluster.Addr())

	var stopped atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		stopped.Store(true)
	}()
	var calls []*call
	var inFlight sync.WaitGroup
	members := 0
	for ; !stopped.Load(); time.Sleep(r.Every/2 + random.N(r.Every)) {
		c := &call{Method: r.Methods[len(calls)%len(r.Methods)], Began: time.Now()}
		calls, members = append(calls, c), max(members, len(cluster.Members()))
		inFlight.Go(func() {
			if err := c.send(client, r.Primary); err != nil {
				c.Err = err.Error()
			}
			c.Ended = time.Now()
		})
	}
	if inFlight.Wait(); members != replicas {
		return errors.New("the replicas have not formed a cluster")
	}
	return out.Encode(calls)
}

func (c *call) send(client *http.Client, url string) error {
	var body io.Reader
	if c.Method == http.MethodPost {
		body = strings.NewReader("amount=1")
	}
	req, err := http.NewRequestWithContext(context.Background(), c.Method, url+"/charges", body)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	server, err := io.ReadAll(resp.Body)
	c.Server = string(server)
	return err
}

type process struct {
	*exec.Cmd
	addr string
	in   io.WriteCloser
	out  *json.Decoder
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, r role) *process {
	text, err := json.Marshal(r)
	noError(t, err)
	var logged bytes.Buffer
	p := &process{Cmd: exec.CommandContext(t.Context(), os.Args[0])}
	p.Env, p.Stderr = []string{roleVariable + "=" + string(text), "GORACE=halt_on_error=1"}, &logged
	p.in, err = p.StdinPipe()
	noError(t, err)
	out, err := p.StdoutPipe()
	noError(t, err)
	noError(t, p.Start())
	t.Cleanup(func() {
		if _ = p.Wait(); t.Failed() {
			t.Logf("the log of %s:\n%s", p.addr, &logged)
		}
	})
	p.out = json.NewDecoder(out)
	noError(t, p.out.Decode(&p.addr))
	return p
}
