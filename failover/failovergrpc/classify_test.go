package failovergrpc

import (
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestCannotEverConnect(t *testing.T) {
	const dial, handshake = "transport: Error while dialing: ", "transport: authentication handshake failed: "
	for cause, want := range map[string]bool{
		handshake + "tls: failed to verify certificate: x509: certificate is valid for a, not b": true,
		handshake + "EOF": false,
		"error reading server preface: remote error: tls: certificate required":                   true,
		dial + "dial tcp: address 99999: invalid port":                                            true,
		dial + "dial tcp: lookup api.test: no such host":                                          false,
		dial + `failed to do connect handshake, response: "HTTP/1.1 403 Filtered\r\n"`:            true,
		dial + `failed to do connect handshake, response: "HTTP/1.1 503 Service Unavailable\r\n"`: false,
		dial + "failed to do connect handshake, status code: 407 Proxy Authentication Required":   true,
	} {
		if got := cannotEverConnect(status.New(codes.Unavailable, fmt.Sprintf("connection error: desc = %q", cause))); got != want {
			t.Errorf("%s: got %v", cause, got)
		}
	}
}
