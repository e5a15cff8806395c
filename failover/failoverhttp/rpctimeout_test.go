package failoverhttp_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// TestRPCTimeouts has the first attempt of a call fail after 2 s, and checks the header of the second.
func TestRPCTimeouts(t *testing.T) {
	const connect, grpc = "Connect-Timeout-Ms", "Grpc-Timeout"
	for name, tc := range map[string]struct {
		header, value, want string
		query               string
		other               []string
	}{
		"Connect":                 {header: connect, value: "5000", want: "3000"},
		"gRPC":                    {header: grpc, value: "5S", want: "3000000u"},
		"gRPC, little left":       {header: grpc, value: "2050m", want: "50000000n"},
		"gRPC, much left":         {header: grpc, value: "48H", want: "172798S"},
		"expired":                 {header: connect, value: "1500", want: "1500"},
		"malformed":               {header: connect, value: "+5000", want: "+5000"},
		"without a unit":          {header: grpc, value: "5000", want: "5000"},
		"empty":                   {header: grpc},
		"too many digits":         {header: grpc, value: "123456789S", want: "123456789S"},
		"too large":               {header: grpc, value: "99999999H", want: "99999999H"},
		"a bearer token":          {header: connect, value: "5000", want: "3000", other: []string{"Authorization", "Bearer x"}},
		"signed in Authorization": {header: connect, value: "5000", want: "5000", other: []string{"Authorization", "AWS4-HMAC-SHA256 x"}},
		"a similar name":          {header: connect, value: "5000", want: "3000", query: "?assignee=1"},
		"a MAC":                   {header: connect, value: "5000", want: "5000", other: []string{"X-Auth-Mac", "x"}},
		"signed in a header":      {header: grpc, value: "5S", want: "5S", other: []string{"Signature-Input", "x"}},
		"signed in the query":     {header: connect, value: "5000", want: "5000", query: "?X-Amz-Signature=x"},
	} {
		inBubble(t, name, func(t *testing.T) {
			var got []string
			s := newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
				got = append(got, r.Header.Get(tc.header))
				if len(got) > 1 {
					return respond(http.StatusOK), nil
				}
				time.Sleep(2 * time.Second)
				return respond(http.StatusServiceUnavailable), nil
			}), "http://a", "http://b")
			req := request(t, http.MethodGet, "http://svc/"+tc.query, "")
			req.Header.Set(tc.header, tc.value)
			if tc.other != nil {
				req.Header.Set(tc.other[0], tc.other[1])
			}
			read2(s.client.Do(req))(t)
			if want := []string{tc.value, tc.want}; !slices.Equal(got, want) {
				t.Errorf("the attempts had %q, want %q", got, want)
			}
			if after := req.Header.Get(tc.header); after != tc.value {
				t.Errorf("the caller's header has changed to %q", after)
			}
		})
	}
}

func FuzzRPCTimeouts(f *testing.F) {
	f.Add("5S", int64(time.Second))
	f.Add("99999999H", int64(1))
	f.Add("9999999999", int64(time.Hour))
	f.Fuzz(func(t *testing.T, value string, elapsed int64) {
		before, after := failoverhttp.ShortenGRPCTimeout(value, max(time.Duration(elapsed), 0))
		if after > before || before > 0 && after <= 0 {
			t.Errorf("%q means %v, and %v after %v", value, before, after, time.Duration(elapsed))
		}
	})
}
