package failoverhttp_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// pauses is a request body that arrives in parts, with a pause before each part.
type pauses []time.Duration

func (p *pauses) Read(b []byte) (int, error) {
	if len(*p) == 0 {
		return 0, io.EOF
	}
	time.Sleep((*p)[0])
	*p = (*p)[1:]
	return copy(b, "x"), nil
}

// A caller that is slow to provide the request body does not count against the endpoint.
func TestSlowUploads(t *testing.T) {
	virtualtime.Test(t, slowUploads)
}

func slowUploads(t *testing.T) {
	base := pipeServer(t, func(_ int, w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	c := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}, Breaker: breaker.Config{ConsecutiveFailures: 3}}
	s := newSetup(t, c, base, "http://pipe")
	var all sync.WaitGroup
	for range 10 {
		all.Go(func() {
			if _, got := read2(s.client.Post("http://svc/", "", &pauses{100 * ms, 100 * ms, 1100 * ms}))(t); got != "xxx" {
				t.Errorf("got %q", got)
			}
		})
	}
	all.Wait()
	if st := s.group.Explain().Endpoints[0].State; st != breaker.Closed {
		t.Errorf("the breaker is %v", st)
	}
}

// An attempt times out if the server stops reading the request body, however much is left to
// send.
func TestStalledUpload(t *testing.T) {
	for name, body := range map[string]io.Reader{
		"stream": io.MultiReader(&endless{}), "in memory": bytes.NewReader(make([]byte, 1<<20)),
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				base := pipeServer(t, func(int, http.ResponseWriter, *http.Request) { <-t.Context().Done() })
				s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}, base, "http://pipe")
				_, err := s.client.Post("http://svc/", "", body)
				wantTimeout(t, err)
				s.Want(t, failure)
			})
		})
	}
}

// TestSlowLink uploads 400 KiB per second. The kernel accepts more than a megabyte at once, and
// then nothing for seconds.
func TestSlowLink(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}, stub(func(r *http.Request) (*http.Response, error) {
			for range 4 {
				_, _ = io.CopyN(io.Discard, r.Body, 1440<<10)
				select {
				case <-time.After(3600 * ms):
				case <-r.Context().Done():
					return nil, r.Context().Err()
				}
			}
			_, _ = io.Copy(io.Discard, r.Body)
			_ = r.Body.Close()
			return respond(200), nil
		}), "http://a")
		if code, _ := read2(s.client.Post("http://svc/", "", io.LimitReader(&endless{}, 10<<20)))(t); code != 200 {
			t.Errorf("got %d", code)
		}
	})
}

// The AttemptTimeout, and the latency that is reported for the endpoint, begin when the whole
// request body has been sent.
func TestUploadIsNotTimed(t *testing.T) {
	hang := errors.New("hangs")
	for _, tc := range []struct {
		name     string
		answer   error
		after    time.Duration
		deadline time.Duration
		took     time.Duration // duration of the call
		ok, slow uint64
		latency  time.Duration
	}{
		{name: "answer", after: 300 * ms, took: 5300 * ms, ok: 1, latency: 300 * ms},
		{name: "no answer", answer: hang, took: 6000 * ms, slow: 1},
		{name: "the caller's deadline, meanwhile", deadline: 4 * time.Second, took: 4 * time.Second},
		{name: "the caller's deadline, later", deadline: 5900 * ms, answer: hang, took: 5900 * ms, slow: 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				base := stub(func(r *http.Request) (*http.Response, error) {
					sent := make(chan struct{})
					go func() {
						defer close(sent)
						_, _ = io.Copy(io.Discard, r.Body)
						_ = r.Body.Close()
					}()
					select {
					case <-sent:
					case <-r.Context().Done():
						return nil, context.Cause(r.Context())
					}
					if tc.answer != nil {
						return hangs(r)
					}
					time.Sleep(tc.after)
					return respond(200), nil
				})
				seen := upstream.NewService("svc")
				c := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}, Cluster: clustertest.Of(seen)}
				s := newSetup(t, c, base, "http://a")
				ctx := t.Context()
				if tc.deadline > 0 {
					var cancel func()
					ctx, cancel = withTimeout(ctx, tc.deadline)
					defer cancel()
				}
				req := request(t, "POST", "http://svc/", "").WithContext(ctx)
				req.Body = io.NopCloser(&pauses{2 * time.Second, 3 * time.Second})
				start := time.Now()
				resp, err := s.client.Do(req)
				if err == nil {
					_ = resp.Body.Close()
				}
				if d := time.Since(start); d != tc.took || (err == nil) != (tc.ok > 0) {
					t.Errorf("took %v: %v", d, err)
				}
				got := seen.Endpoint("a").Sample().Totals
				if got.OK != tc.ok || got.FailSlow != tc.slow || got.FailFast != 0 || got.OKLatency.Round(ms) != tc.latency {
					t.Errorf("counted %+v", got)
				}
				time.Sleep(time.Minute) // until the reader has finished
			})
		})
	}
}

// If the first attempt is still reading the body when the next one runs, that does not stop the
// next one's clock.
func TestLateReaderIsNotTimed(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		tries := 0
		s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 2}}, stub(func(r *http.Request) (*http.Response, error) {
			if tries++; tries == 2 {
				return hangs(r)
			}
			go func() {
				_, _ = io.Copy(io.Discard, r.Body)
				_ = r.Body.Close()
			}()
			synctest.Wait() // until it is reading
			return respond(503), nil
		}), "http://a")
		req := request(t, "PUT", "http://svc/", "")
		req = req.WithContext(failoverhttp.WithResend(req.Context()))
		req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(&pauses{time.Hour, time.Hour}), nil }
		req.Body, _ = req.GetBody()
		req.ContentLength = 1 << 20
		start := time.Now()
		_, err := s.client.Do(req)
		wantTimeout(t, err)
		if d := time.Since(start); d != time.Second {
			t.Errorf("took %v", d)
		}
		time.Sleep(3 * time.Hour) // until the reader has finished
	})
}

// A base may read the request body to sign it, and then get credentials. Only its own request has
// more time for a long body.
func TestCallWithinAnUpload(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		s := newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
			_, _ = io.Copy(io.Discard, r.Body)
			_ = r.Body.Close()
			begun := time.Now()
			err := retry.Do(r.Context(), retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 1}, func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})
			if took := time.Since(begun); took != time.Second {
				t.Errorf("the call for credentials ended after %v with %v, want 1s", took, err)
			}
			return respond(http.StatusOK), nil
		}), "http://a")
		_, _ = read2(s.client.Post("http://svc/", "", bytes.NewReader(make([]byte, 4<<20))))(t)
	})
}
