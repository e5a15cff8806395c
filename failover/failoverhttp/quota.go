package failoverhttp

import (
	"net/http"

	"github.com/murmuration-go/murmuration/internal/limits"
)

// tellQuotas tells the group's quotas of a response. code is its status, or what its grpc-status stands for.
func (a *attempt) tellQuotas(resp *http.Response, code int) {
	if code != http.StatusTooManyRequests { // in gRPC nothing else is a refusal
		code = resp.StatusCode
	}
	limits.AnsweredHTTP(a.loop, code, resp.Header, &resp.Body, resp.ContentLength)
}
