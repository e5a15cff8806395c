package failoverhttp_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestFileIsSentAgain uploads a file from its current offset. http.NewRequest sets no GetBody for
// it.
func TestFileIsSentAgain(t *testing.T) {
	virtualtime.Test(t, fileIsSentAgain)
}

func fileIsSentAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "upload")
	content := strings.Repeat("0123456789", 100_000)
	if err := os.WriteFile(path, []byte("head"+content), 0o600); err != nil {
		t.Fatal(err)
	}
	base := pipeServer(t, func(n int, w http.ResponseWriter, r *http.Request) {
		switch n {
		case 1:
			w.WriteHeader(http.StatusServiceUnavailable) // at once, while the file is still being sent
			return
		case 2:
			_, _ = io.CopyN(io.Discard, r.Body, 1000)
			panic(http.ErrAbortHandler)
		}
		if b, err := io.ReadAll(r.Body); err != nil || string(b) != content {
			t.Errorf("attempt %d got %d bytes of %d, %v", n, len(b), len(content), err)
		}
	})
	s := newSetup(t, failover.Config{}, base, "http://pipe")
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Seek(4, io.SeekStart); err != nil {
		t.Fatal(err)
	}
	req, err := http.NewRequestWithContext(failoverhttp.WithResend(t.Context()), http.MethodPut, "http://svc/", f)
	if err != nil || req.GetBody != nil {
		t.Fatal(err)
	}
	resp, err := s.transport.RoundTrip(req)
	if err == nil && resp.Request.Body != req.Body {
		t.Error("the response is not that of the caller's request")
	}
	if code, _ := read(t, resp, err); code != http.StatusOK {
		t.Errorf("got %d", code)
	}
	s.transport.CloseIdleConnections()
	synctest.Wait() // From here on, no connection reads the file.
	if _, err := f.Seek(0, io.SeekCurrent); !errors.Is(err, os.ErrClosed) {
		t.Errorf("the file is still open: %v", err)
	}
}

// TestPipeIsSentOnce uses a body that has the methods of a file, but can be read only once.
func TestPipeIsSentOnce(t *testing.T) {
	srv := server(t, func(n int, w http.ResponseWriter, r *http.Request) {
		if b, err := io.ReadAll(r.Body); err != nil || string(b) != "payload" {
			t.Errorf("%q, %v", b, err)
		}
		w.WriteHeader(http.StatusServiceUnavailable)
	})
	s := newSetup(t, failover.Config{}, nil, srv.URL)
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.WriteString("payload"); err != nil {
		t.Fatal(err)
	}
	_ = w.Close()
	req, err := http.NewRequestWithContext(failoverhttp.WithResend(t.Context()), http.MethodPut, "http://svc/", r)
	if err != nil {
		t.Fatal(err)
	}
	if code, body := read2(s.client.Do(req))(t); code != http.StatusServiceUnavailable || body != "" {
		t.Errorf("got %d %q", code, body)
	}
	s.Want(t, failure)
}

// encrypted is a file with a Read of its own.
type encrypted struct{ *os.File }

func (e encrypted) Read(p []byte) (int, error) {
	n, err := e.File.Read(p)
	for i := range p[:n] {
		p[i] ^= 1
	}
	return n, err
}

// TestCustomReadIsUsed checks that the upload contains what the body's Read returns, whatever other
// methods it has.
func TestCustomReadIsUsed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "upload")
	if err := os.WriteFile(path, []byte("abab"), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	srv := server(t, func(_ int, _ http.ResponseWriter, r *http.Request) {
		if b, err := io.ReadAll(r.Body); err != nil || string(b) != "`c`c" {
			t.Errorf("%q, %v", b, err)
		}
	})
	s := newSetup(t, failover.Config{}, nil, srv.URL)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://svc/", encrypted{f})
	if err != nil {
		t.Fatal(err)
	}
	if code, _ := read2(s.client.Do(req))(t); code != http.StatusOK {
		t.Errorf("got %d", code)
	}
}

// TestFileOfAForm forwards a file from a multipart form.
func TestFileOfAForm(t *testing.T) {
	var form bytes.Buffer
	w := multipart.NewWriter(&form)
	part, err := w.CreateFormFile("file", "a.txt")
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(part, "text")
	_ = w.Close()
	in := request(t, http.MethodPost, "http://svc/", form.String())
	in.Header.Set("Content-Type", w.FormDataContentType())
	f, _, err := in.FormFile("file")
	if err != nil {
		t.Fatal(err)
	}
	srv := server(t, func(n int, w http.ResponseWriter, r *http.Request) {
		if b, err := io.ReadAll(r.Body); err != nil || string(b) != "text" {
			t.Errorf("attempt %d: %q, %v", n, b, err)
		}
		w.WriteHeader([]int{503, 200}[n-1])
	})
	s := newSetup(t, failover.Config{}, nil, srv.URL)
	req, err := http.NewRequestWithContext(failoverhttp.WithResend(t.Context()), http.MethodPut, "http://svc/", f)
	if err != nil {
		t.Fatal(err)
	}
	if code, _ := read2(s.client.Do(req))(t); code != http.StatusOK {
		t.Errorf("got %d", code)
	}
}

// fileUpload returns a request whose body is a file, from an offset on, and that file.
func fileUpload(t *testing.T, message []byte, getBody func() (io.ReadCloser, error)) (*http.Request, *os.File) {
	t.Helper()
	const head = "head"
	path := filepath.Join(t.TempDir(), "upload")
	if err := os.WriteFile(path, append([]byte(head), message...), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.Seek(int64(len(head)), io.SeekStart); err != nil {
		t.Fatal(err)
	}
	req, _ := http.NewRequestWithContext(failoverhttp.WithResend(t.Context()), http.MethodPut, "http://svc/", f)
	req.GetBody = getBody
	return req, f
}

func wantClosedFile(t *testing.T, f *os.File) {
	t.Helper()
	if _, err := f.Seek(0, io.SeekCurrent); !errors.Is(err, os.ErrClosed) {
		t.Errorf("the file is still open: %v", err)
	}
}

func TestFileWithAGetBodyIsHedgedAtAnySize(t *testing.T) {
	message := randomBytes()
	for _, length := range []int64{int64(len(message)), -1} {
		inBubble(t, fmt.Sprint("length=", length), func(t *testing.T) {
			req, f := fileUpload(t, message, func() (io.ReadCloser, error) {
				t.Error("GetBody was called, although it may rewind the file under the first attempt")
				return nil, errors.ErrUnsupported
			})
			req.ContentLength = length
			wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
				_, _ = r.GetBody() // net/http forgets some of these.
				wantRest(t, r.Body, nil, message)
				wantNoHedgeMemory(t)
				if r.URL.Host == "b" {
					return respond(200), nil
				}
				select {
				case <-r.Context().Done():
				case <-time.After(time.Minute):
					t.Error("there was no hedge")
				}
				return nil, errors.ErrUnsupported
			}), "http://a", "http://b"), req)
			wantClosedFile(t, f)
		})
	}
}

// TestGetBodyOfAFileServesTheNextRequest has a GetBody that returns other bytes, and that needs the
// file to be closed, as one that takes a lock does.
func TestGetBodyOfAFileServesTheNextRequest(t *testing.T) {
	for name, c := range map[string]failover.Config{"unhedged": {}, "hedged": hedgeAfterASecond()} {
		for _, status := range []int{http.StatusServiceUnavailable, http.StatusTemporaryRedirect} {
			inBubble(t, fmt.Sprint(name, ",", status), func(t *testing.T) {
				var f *os.File
				req, f := fileUpload(t, randomBytes(), func() (io.ReadCloser, error) {
					wantClosedFile(t, f)
					return io.NopCloser(strings.NewReader("another message")), nil
				})
				var first io.ReadCloser
				wantOK(t, newSetup(t, c, stub(func(r *http.Request) (*http.Response, error) {
					if first == nil {
						first = r.Body
						readSome(first)
						return respond(status, "Location", "/next"), nil
					}
					if _, err := io.Copy(io.Discard, first); err == nil {
						t.Error("the first body has ended without an error")
					}
					_ = first.Close()
					wantRest(t, r.Body, nil, []byte("another message"))
					return respond(200), nil
				}), "http://a", "http://b"), req)
			})
		}
	}
}

func TestHedgedFileStaysOpenUntilItHasBeenSent(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		req, f := fileUpload(t, randomBytes(), func() (io.ReadCloser, error) { return nil, errors.ErrUnsupported })
		var sent io.ReadCloser
		wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
			sent = r.Body
			return respond(200), nil
		}), "http://a"), req)
		wantRest(t, sent, nil, randomBytes())
		wantClosedFile(t, f)
	})
}

// TestCopyOfAHedgedFileDoesNotKeepItOpen has a base that reads the beginning of a copy, as one that
// logs requests does. It may forget the copy, or read the rest after the call.
func TestCopyOfAHedgedFileDoesNotKeepItOpen(t *testing.T) {
	message := randomBytes()[:200_000]
	for _, winner := range []string{"a", "b"} {
		for name, again := range map[string][]byte{"same bytes": message, "other bytes": message[1:]} {
			inBubble(t, winner+","+name, func(t *testing.T) {
				req, f := fileUpload(t, message, func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(again)), nil })
				var logged io.ReadCloser
				var beginning []byte
				wantOK(t, newSetup(t, hedgeAfterASecond(), stub(func(r *http.Request) (*http.Response, error) {
					body, _ := r.GetBody()
					peeked := readSome(body)
					wantRest(t, r.Body, nil, message)
					if r.URL.Host != winner {
						<-r.Context().Done()
						return nil, r.Context().Err()
					}
					logged, beginning = body, peeked
					return respond(200), nil
				}), "http://a", "http://b"), req)
				wantClosedFile(t, f)
				if bytes.Equal(again, message) {
					wantRest(t, logged, beginning, message)
				} else if _, err := io.Copy(io.Discard, logged); err == nil {
					t.Error("the copy has joined two different messages")
				}
			})
		}
	}
}
