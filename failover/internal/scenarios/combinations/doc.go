// Package combinations checks that the features of the library work in any combination. It has only
// tests.
//
// Each seed draws a world: one service or a chain of two, an entry point, settings, server faults,
// cancellations, concurrent changes, and a single process or a cluster of up to five members. The
// entry points are Group.Do, retry.Do, HTTP/1, HTTP/2, PerHost and gRPC. All connections are in
// memory. TLS, DNS, file bodies, upgrades and reverse proxies are not drawn.
//
// Each subtest is named after its seed. A seed determines the draws but not the order of goroutines,
// so a failure may need several runs to return. A failure begins with the rule that was broken:
//
//	twice        A call that must not be repeated has reached a server twice, through any wrapper.
//	names        An Idempotency-Key has reached two server names, in one call or in an SDK's retries.
//	unfinished   A call has succeeded, but no handler has finished its work.
//	notsent      An error denies that a request was sent, but a server has received it.
//	foreign      The error of a call contains the text of another call.
//	request      A server has received a wrong or incomplete body or message without an error.
//	response     A caller has received a wrong or incomplete result without an error.
//	late         A call has outlasted its context by over 100 ms.
//	running      A call has returned while its function was still running.
//	panic        An HTTP handler has panicked.
//	healthy      Calls fail without any fault.
//	standby      Calls leave a healthy primary.
//	recovery     Calls still fail a minute after the last fault.
//	reconfigure  A group has rejected valid settings.
//	idle         A request or a quota's slot still counts as in use after all calls have ended.
//	leak         A goroutine, timer, connection, request body or group is left after Close.
//	hooks        A hook or a span has been started but not ended.
//	output       An error, a log line, a status or the metrics are garbled or cannot be read.
//	secret       An error, a log line, a view or the telemetry shows the secret in an endpoint's URL.
//
// A deadlock ends the whole run with a panic, which names the seed and shows all goroutines.
//
// Without flags, the test runs a few fixed seeds. This command runs 300 consecutive ones:
//
//	go test ./failover/internal/scenarios/combinations -worlds 300 -seed 1
//
// The flags -busy and -quiet set the percentages of worlds with 100 to 200 calls a second, and of
// worlds without faults. Use -busy 100 after a change to the limiter or the aggregators. The flag
// -realtime runs that many worlds in real time too.
package combinations
