package failoverhttp_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

const copyLimit = 4 << 20

var randomBytes = sync.OnceValue(func() []byte {
	b := make([]byte, copyLimit+100_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b)
	return b
})

// rewinding returns a request whose GetBody rewinds its only reader.
func rewinding(ctx context.Context, r io.ReadSeeker, length int) *http.Request {
	req, _ := http.NewRequestWithContext(failoverhttp.WithResend(ctx), http.MethodPost, "http://svc/", io.NopCloser(r))
	req.ContentLength = int64(length)
	req.GetBody = func() (io.ReadCloser, error) {
		_, err := r.Seek(0, io.SeekStart)
		return io.NopCloser(r), err
	}
	return req
}

// forEachSharedBody runs a test in virtual time with each kind of request that rewinds its reader.
func forEachSharedBody(t *testing.T, test func(t *testing.T, req *http.Request, message []byte)) {
	for _, size := range []int{100, 100_000, copyLimit, copyLimit + 100_000} {
		for _, length := range []int{size, -1, 50} {
			for _, opaque := range []bool{false, true} {
				t.Run(fmt.Sprintf("size=%d,length=%d,opaque=%t", size, length, opaque), func(t *testing.T) {
					virtualtime.Test(t, func(t *testing.T) {
						message := randomBytes()[:size]
						var r io.ReadSeeker = bytes.NewReader(message)
						if opaque {
							r = struct{ io.ReadSeeker }{r}
						}
						test(t, rewinding(t.Context(), r, length), message)
					})
				})
			}
		}
	}
}

// readSome reads the beginning of a body.
func readSome(body io.Reader) []byte {
	b := make([]byte, 10)
	n, _ := io.ReadFull(body, b)
	return b[:n]
}

// wantRest checks that a body, of which the beginning has been read, has the rest of the message.
func wantRest(t *testing.T, body io.ReadCloser, beginning, message []byte) {
	t.Helper()
	defer body.Close()
	rest, err := io.ReadAll(body)
	if err != nil || !bytes.Equal(append(beginning, rest...), message) {
		t.Errorf("got %d bytes that are not the message of %d, and the error %v", len(beginning)+len(rest), len(message), err)
	}
}

func wantOK(t *testing.T, s *setup, req *http.Request) {
	t.Helper()
	if code, _ := read2(s.client.Do(req))(t); code != http.StatusOK {
		t.Errorf("got status %d", code)
	}
}

func hedgeAfterASecond() failover.Config {
	return failover.Config{Retry: retry.Policy{Hedge: &retry.Hedge{Delay: time.Second}}}
}

func TestHedgeOfASharedBody(t *testing.T) {
	forEachSharedBody(t, func(t *testing.T, req *http.Request, message []byte) {
		var hedged atomic.Bool
		wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
			beginning := readSome(r.Body)
			time.Sleep(2 * time.Second) // The upload is slow.
			if r.URL.Host == "a" {
				wantRest(t, r.Body, beginning, message)
				return respond(200), nil
			}
			defer r.Body.Close()
			rest, err := io.ReadAll(r.Body)
			if err != nil {
				return nil, err
			}
			hedged.Store(true)
			wantRest(t, io.NopCloser(bytes.NewReader(rest)), beginning, message)
			return respond(200), nil
		}), "http://a", "http://b"), req)
		if want := len(message) <= copyLimit; hedged.Load() != want {
			t.Errorf("hedged is %t, want %t", hedged.Load(), want)
		}
	})
}

func TestOrdinaryBodyIsHedgedAtAnySize(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://svc/", bytes.NewReader(randomBytes()))
		wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
			wantRest(t, r.Body, nil, randomBytes())
			if r.URL.Host == "a" {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return respond(200), nil
		}), "http://a", "http://b"), req)
	})
}

// TestSharedBodyAfterAnEarlyResponse has the base go on reading the first body after its response.
func TestSharedBodyAfterAnEarlyResponse(t *testing.T) {
	for _, status := range []int{http.StatusTooManyRequests, http.StatusTemporaryRedirect} {
		t.Run(http.StatusText(status), func(t *testing.T) {
			forEachSharedBody(t, func(t *testing.T, req *http.Request, message []byte) {
				var first io.ReadCloser
				wantOK(t, newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
					beginning := readSome(r.Body)
					if first == nil {
						first = r.Body
						return respond(status, "Location", "/next"), nil
					}
					if late, err := io.ReadAll(first); err == nil && !bytes.Equal(late, message[len(beginning):]) {
						t.Error("the first body has ended without an error after the wrong bytes")
					}
					_ = first.Close()
					wantRest(t, r.Body, beginning, message)
					return respond(200), nil
				}), "http://a", "http://b"), req)
			})
		})
	}
}

// TestBaseResendsASharedBody closes the body and calls GetBody, as net/http does for a resend.
func TestBaseResendsASharedBody(t *testing.T) {
	for name, c := range map[string]failover.Config{"unhedged": {}, "hedged": hedgeAfterASecond()} {
		t.Run(name, func(t *testing.T) {
			forEachSharedBody(t, func(t *testing.T, req *http.Request, message []byte) {
				wantOK(t, newSetup(t, c, stub(func(r *http.Request) (*http.Response, error) {
					readSome(r.Body)
					_ = r.Body.Close()
					again, err := r.GetBody()
					if err != nil {
						return nil, err
					}
					readSome(r.Body)
					wantRest(t, again, nil, message)
					return respond(200), nil
				}), "http://a"), req)
			})
		})
	}
}

// stuckReader is a body whose Read blocks until it is released, even if the body is closed.
type stuckReader struct {
	released chan struct{}
	rewound  atomic.Bool
}

func (r *stuckReader) Read([]byte) (int, error)       { <-r.released; return 0, io.EOF }
func (r *stuckReader) Seek(int64, int) (int64, error) { r.rewound.Store(true); return 0, nil }

func TestStuckSharedBodyEndsWithTheContext(t *testing.T) {
	for name, status := range map[string]int{"retry": 429, "redirect": 307, "hedge": 0} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				body := &stuckReader{released: make(chan struct{})}
				defer close(body.released)
				s := newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
					if r.URL.Host == "b" {
						_, err := io.ReadAll(r.Body)
						return nil, err
					}
					go readSome(r.Body)
					synctest.Wait()
					if status == 0 {
						<-r.Context().Done()
						return nil, r.Context().Err()
					}
					return respond(status, "Location", "/next"), nil
				}), "http://a", "http://b")
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				began := time.Now()
				resp, err := s.client.Do(rewinding(ctx, body, -1))
				if err == nil {
					_ = resp.Body.Close()
				}
				if took := time.Since(began); !errors.Is(err, context.DeadlineExceeded) || took != 5*time.Second {
					t.Errorf("got %v after %v, want the deadline", err, took)
				}
				if body.rewound.Load() {
					t.Error("the body was rewound during a Read")
				}
			})
		})
	}
}

// TestRetryInterruptsAPipe checks that a retry does not wait for the producer of an earlier body.
func TestRetryInterruptsAPipe(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		req := rewinding(t.Context(), bytes.NewReader([]byte("body")), -1)
		req.Body, _ = io.Pipe()
		wantOK(t, newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "a" {
				go readSome(r.Body)
				synctest.Wait()
				return respond(503), nil
			}
			wantRest(t, r.Body, nil, []byte("body"))
			return respond(200), nil
		}), "http://a", "http://b"), req)
	})
}

func TestSharedBodyIsStreamed(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		message := randomBytes()[:100_000]
		body := bytes.NewReader(message)
		wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
			if body.Len() != len(message) {
				t.Error("the body was read before the request was sent")
			}
			wantRest(t, r.Body, nil, message)
			return respond(200), nil
		}), "http://a", "http://b"), rewinding(t.Context(), body, len(message)))
	})
}

// producing returns a request whose bodies are independent pipes, each of which delivers the
// message in 20 parts within produceTime.
func producing(ctx context.Context, message []byte, length int) *http.Request {
	const parts = 20
	req, _ := http.NewRequestWithContext(failoverhttp.WithResend(ctx), http.MethodPost, "http://svc/", http.NoBody)
	req.ContentLength = int64(length)
	req.GetBody = func() (io.ReadCloser, error) {
		r, w := io.Pipe()
		go func() {
			defer w.Close()
			for part := range slices.Chunk(message, len(message)/parts+1) {
				time.Sleep(produceTime / parts)
				if _, err := w.Write(part); err != nil {
					return
				}
			}
		}()
		return r, nil
	}
	req.Body, _ = req.GetBody()
	return req
}

const produceTime = 2 * time.Second

// TestBaseReadsItsOwnCopy has the base call GetBody for a purpose other than a resend.
func TestBaseReadsItsOwnCopy(t *testing.T) {
	type base func(t *testing.T, r *http.Request, message []byte)
	wantCopy := func(t *testing.T, r *http.Request, message []byte) {
		body, err := r.GetBody()
		if err != nil {
			t.Error(err)
			return
		}
		wantRest(t, body, nil, message)
	}
	copyAfter := func(delay time.Duration) base {
		return func(t *testing.T, r *http.Request, message []byte) {
			var copying sync.WaitGroup
			t.Cleanup(copying.Wait)
			copying.Go(func() {
				time.Sleep(delay)
				wantCopy(t, r, message)
			})
		}
	}
	bases := map[string]base{
		"signer":       wantCopy,
		"mirror":       copyAfter(0),
		"auditor":      copyAfter(produceTime / 2),
		"late auditor": copyAfter(time.Minute),
		"logger": func(t *testing.T, r *http.Request, _ []byte) {
			body, err := r.GetBody()
			if err != nil {
				t.Fatal(err)
			}
			readSome(body)
			_ = body.Close()
		},
	}
	for name, before := range bases {
		for _, message := range [][]byte{randomBytes()[:100_000], randomBytes()} {
			for _, policy := range []retry.Policy{{AttemptTimeout: produceTime / 2}, {Hedge: &retry.Hedge{Delay: time.Hour}}} {
				t.Run(fmt.Sprintf("%s,size=%d,hedge=%t", name, len(message), policy.Hedge != nil), func(t *testing.T) {
					virtualtime.Test(t, func(t *testing.T) {
						wantOK(t, newSetup(t, failover.Config{Retry: policy}, stub(func(r *http.Request) (*http.Response, error) {
							before(t, r, message)
							wantRest(t, r.Body, nil, message)
							return respond(200), r.Context().Err()
						}), "http://a"), producing(context.Background(), message, -1))
					})
				})
			}
		}
	}
}

func TestBaseIgnoresTheErrorOfGetBody(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		req := producing(t.Context(), randomBytes(), len(randomBytes()))
		req.GetBody = func() (io.ReadCloser, error) { return nil, errors.New("not seekable") }
		wantOK(t, newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
			if _, err := r.GetBody(); err == nil {
				t.Error("GetBody has succeeded")
			}
			wantRest(t, r.Body, nil, randomBytes())
			return respond(200), nil
		}), "http://a"), req)
	})
}

// TestRetryStopsTheCopiesOfTheBase has a mirror go on reading after its send has failed.
func TestRetryStopsTheCopiesOfTheBase(t *testing.T) {
	forEachSharedBody(t, func(t *testing.T, req *http.Request, message []byte) {
		var mirrored io.ReadCloser
		wantOK(t, newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "a" {
				mirrored, _ = r.GetBody()
				return respond(503), r.Body.Close()
			}
			readSome(mirrored)
			wantRest(t, r.Body, nil, message)
			return respond(200), nil
		}), "http://a", "http://b"), req)
	})
}
