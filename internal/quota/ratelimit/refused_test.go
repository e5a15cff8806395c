package ratelimit

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestRefused(t *testing.T) {
	const long = "\n" // stands for much text
	for _, tc := range []struct {
		name    string
		status  int
		headers string
		body    string
		want    bool
	}{
		{"a success", 200, "Retry-After: 1", "rate limit", false},
		{"too many requests", 429, "", "", true},
		{"no credit", 402, "", `{"error": {"message": "Insufficient Balance"}}`, true},
		{"no credit, as a bad request", 400, "", `{"error": {"message": "Your credit balance is too low to access the API."}}`, true},
		{"forbidden", 403, "", `{"message": "You may not read this."}`, false},
		{"forbidden, until later", 403, "Retry-After: 60", "", true},
		{"forbidden, as nothing is left", 403, "X-RateLimit-Limit: 60\nX-RateLimit-Remaining: 0", "", true},
		{"forbidden, by the name of a reason", 403, "", `{"error": {"errors": [{"reason": "userRateLimitExceeded"}]}}`, true},
		{"forbidden, in a sentence", 403, "X-RateLimit-Limit: 60\nX-RateLimit-Remaining: 14", `{"message": "You have exceeded a secondary rate limit."}`, true},
		{"forbidden, in capitals", 403, "", `[{"errorCode": "REQUEST_LIMIT_EXCEEDED"}]`, true},
		{"a bad request", 400, "Retry-After: 5", `{"message": "The limit must be a number"}`, false},
		{"throttled", 400, "", `{"__type": "com.amazonaws.dynamodb.v20120810#ThrottlingException"}`, true},
		{"throughput", 400, "", `{"__type": "ProvisionedThroughputExceededException"}`, true},
		{"unavailable", 503, "", "maintenance", false},
		{"unavailable, until later", 503, "Retry-After: 30", "", true},
		{"slow down", 503, "", "<Error><Code>SlowDown</Code></Error>", true},
		{"far behind", 403, "", strings.Repeat(long, peekBytes) + "rate limit", false},
	} {
		for _, length := range []int64{int64(len(tc.body)), -1} {
			body := io.NopCloser(strings.NewReader(tc.body))
			if got := Refused(tc.status, headers(tc.headers), &body, length); got != tc.want {
				t.Errorf("%s: %v", tc.name, got)
			}
			if rest, err := io.ReadAll(body); string(rest) != tc.body || err != nil {
				t.Errorf("%s: the body is now %q, %v", tc.name, rest, err)
			}
		}
	}
}

// TestRefusedWithoutBody checks that errors of the body are left to its reader.
func TestRefusedWithoutBody(t *testing.T) {
	var none io.ReadCloser
	if Refused(403, nil, &none, -1) {
		t.Error("without a body")
	}
	broken := errors.New("the connection is gone")
	body := io.NopCloser(io.MultiReader(strings.NewReader("rate"), iotest.ErrReader(broken)))
	if Refused(403, http.Header{}, &body, 100) {
		t.Error("half of a word")
	}
	if got, err := io.ReadAll(body); string(got) != "rate" || !errors.Is(err, broken) {
		t.Errorf("the reader gets %q, %v", got, err)
	}
	short := io.NopCloser(strings.NewReader("rate limit"))
	if !Refused(403, http.Header{}, &short, 100) {
		t.Error("a body that is shorter than the server said")
	}
	if _, err := io.ReadAll(short); err != nil {
		t.Error(err)
	}
}

// TestRefusedWithStalledBody checks that a stalled body does not block Refused. Its reader still
// gets all of it, and closing it leaves no goroutine.
func TestRefusedWithStalledBody(t *testing.T) {
	for _, length := range []int64{-1, 10} {
		for _, closed := range []bool{false, true} {
			virtualtime.Test(t, func(t *testing.T) {
				r, w := io.Pipe()
				body, began := io.ReadCloser(r), time.Now()
				defer func() { _ = body.Close() }()
				if Refused(503, nil, &body, length) || time.Since(began) != peekTimeout {
					t.Errorf("a refusal, or it took %v", time.Since(began))
				}
				if closed {
					return
				}
				go func() {
					_, _ = io.WriteString(w, "rate ")
					_, _ = io.WriteString(w, "limit")
					_ = w.Close()
				}()
				if got, err := io.ReadAll(body); string(got) != "rate limit" || err != nil {
					t.Errorf("the reader gets %q, %v", got, err)
				}
			})
		}
	}
}
