package failoverhttp_test

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestHedgeOfASlowBody(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		message := randomBytes()[:100_000]
		began := time.Now()
		wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
			wantRest(t, r.Body, nil, message)
			if r.URL.Host == "a" {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return respond(200), nil
		}), "http://a", "http://b"), producing(t.Context(), message, -1))
		if took := time.Since(began); took != produceTime {
			t.Errorf("the call took %v, want %v", took, produceTime)
		}
	})
}

// TestHedgeOutgrowsTheBuffer checks that the call goes on as if there had been no hedge.
func TestHedgeOutgrowsTheBuffer(t *testing.T) {
	for _, firstStatus := range []int{200, 503} {
		t.Run(http.StatusText(firstStatus), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c := hedgeAfterASecond()
				c.Retry.MaxAttempts = 2
				var sends atomic.Int32
				wantOK(t, newSetup(t, c, stub(func(r *http.Request) (*http.Response, error) {
					switch sends.Add(1) {
					case 1:
						wantRest(t, r.Body, nil, randomBytes())
						time.Sleep(time.Minute) // The server is slow.
						return respond(firstStatus), r.Context().Err()
					case 2:
						defer r.Body.Close()
						_, err := io.Copy(io.Discard, r.Body)
						if err == nil {
							t.Error("the body of the hedge has ended without an error")
						}
						return nil, err
					}
					wantRest(t, r.Body, nil, randomBytes())
					return respond(200), nil
				}), "http://a", "http://b"), producing(t.Context(), randomBytes(), -1))
			})
		})
	}
}

// TestBufferedBodyIsClosed has the base close its reader before or after the call ends.
func TestBufferedBodyIsClosed(t *testing.T) {
	for name, late := range map[string]bool{"before": false, "after": true} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				body := &trackedBody{Reader: strings.NewReader("a message of some length")}
				req := rewinding(t.Context(), strings.NewReader(""), -1)
				req.Body = body
				var sent io.ReadCloser
				wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
					sent = r.Body
					if !late {
						_ = sent.Close()
					}
					return respond(200), nil
				}), "http://a"), req)
				if late {
					if got := string(readSome(sent)); got != "a message " {
						t.Errorf("the body begins with %q", got)
					}
					_ = sent.Close()
				}
				body.wantClosed(t)
			})
		})
	}
}

// TestDifferentCopiesAreNotSpliced has a reader fall behind the end of the buffer.
func TestDifferentCopiesAreNotSpliced(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		req := rewinding(t.Context(), bytes.NewReader(randomBytes()[1:]), -1)
		req.Body = io.NopCloser(bytes.NewReader(randomBytes()))
		wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
			mirrored, _ := r.GetBody()
			defer mirrored.Close()
			readSome(mirrored)
			wantRest(t, r.Body, nil, randomBytes())
			if _, err := io.Copy(io.Discard, mirrored); err == nil {
				t.Error("the copy has ended without an error")
			}
			return respond(200), nil
		}), "http://a"), req)
	})
}
