package main

import "strings"

// known lists intentional differences. The command also reports one that has disappeared.
type known struct {
	suite string
	why   string
	tests []string // each includes its subtests
}

var documented = []known{
	{"net/http", "a GET that fails is sent again, and the test is only ready for one", []string{
		"TestCancelRequestWhenSharingConnection/h1", "TestOnProxyConnectResponse", "TestProxyWithInfiniteHeader",
		"TestTransportProxyConnectHeader/h1", "TestTransportProxyGetConnectHeader/h1", "TestWriteHeader0/h1", "TestWriteHeader0/h2",
	}},
	{"net/http", "the error of several attempts is a *retry.Error, which says so", []string{
		"TestStripPasswordFromError", "TestTransportDialPreservesNetOpProxyError",
	}},
	{"net/http", "the breaker refuses a call after ten failures in a row", []string{"TestDontCacheBrokenHTTP2Conn/h2"}},
	{"net/http", "the error after the deprecated Request.Cancel also matches context.Canceled", []string{"TestNoCrashReturningTransportAltConn"}},
	{"net/http", "the deprecated Transport.CancelRequest only knows requests that it got itself", []string{"TestTransportAndServerSharedBodyRace/h1"}},
	{"connect-go", "the transport waits 20 ms after a stream's headers for its status, and the test allows no time", []string{"TestServerStreamSendHeaders"}},
	{"connect-go", "a redirect stops the first request's body, because GetBody may rewind it", []string{"TestUnaryRedirectBeforeBodyRead"}},
	{"azcore", "the group sends a GET again after 429 or 503, so the SDK has less to do than the test counts", []string{
		"TestNewPollerWithThrottling", "TestPipelineRetryOn429", "TestSSEHTTPInitialConnectionPipelineRetries/retries_exhausted", "TestWithThrottling",
	}},
}

// covers reports whether test is the known test or one of its subtests.
func covers(known, test string) bool { return test == known || strings.HasPrefix(test, known+"/") }
