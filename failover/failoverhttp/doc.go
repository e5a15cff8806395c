// Package failoverhttp adds retries, circuit breaking and failover to an http.Client. Use
// [StandardClient] or [NewPerHost] to call any host, and [NewTransport] with [Transport.Only] to
// call one service that has several endpoints.
//
// A [PerHost] keeps the URL of each request:
//
//	client := failoverhttp.StandardClient()
//
// Transport sends the requests for one service through a failover.Group, which chooses their
// endpoint:
//
//	client := &http.Client{Transport: failoverhttp.NewTransport(group, nil).Only("payments")}
//	resp, err := client.Get("http://payments/invoices/7") // the group replaces the host
//
// # Which requests are retried
//
// A request is retried after a response with a status such as 429 or 503 (for 500 and the others, see
// Transport.RetryStatus) and after a transport error, if one of these is true:
//
//   - Its method is GET, HEAD, OPTIONS, TRACE or QUERY.
//   - It is marked by WithResend or by Transport.Resend.
//   - It has an Idempotency-Key or X-Idempotency-Key header with a value; see below.
//   - No part of it can have been sent.
//   - Transport.ResendStatus says of the response's status that the server has not processed it.
//
// Request bodies are streamed, so a request with a body also needs Request.GetBody, unless the body
// is a file. Otherwise it can be retried only if the body is unread or empty. If a response has a
// Retry-After header, the next attempt at that endpoint waits for that long. If the wait would
// exceed retry.Policy.MaxRetryAfter, that attempt is not made.
//
// GetBody may rewind a shared reader, as that of connect-go does. Unless it comes from
// http.NewRequest, a retry or a redirect first closes the earlier bodies and waits for their last
// Read. If the call may be hedged, both attempts stream such a body through one buffer. Beyond
// 4 MiB, or once the buffers of all calls in the process take 64 MiB, only the first attempt
// continues. A file needs no buffer: both attempts read it, and only a retry calls GetBody.
//
// # Idempotency keys
//
// Only the server that has got a key knows it. So once a request that only its key makes repeatable
// may have run, it is retried only at endpoints with the same server name: the same Host, or else the
// same host and port in their URLs, and the same path and query. The pods of a DNS name share theirs.
// If no such endpoint is in use any more, the call ends with its last result. Such a request is not
// hedged.
//
// Later calls of the group with the same key, such as the retries of an SDK, stay at that server too,
// and fail while it is down. The group remembers a key for 24 hours, as long as it is among the last
// 16,384 that have failed, or the last 16,384 that have got a result. Other processes do not know it.
// If the server has left the group, the key is forgotten 45 s after its last request there. A request
// that gets 401, 403, 404 or 405 has not run, and does not bind its key.
//
// A 409 means that the server is still working on the key if an earlier attempt got no response or a
// 5xx status. The call then waits in the queue and asks again, until it gets another response or its
// wait ends. Any other 409 is final.
//
// If a write may have run, and its retries end with a transport error or with a status that concerns only
// them, such as 401, 403, 409 or 429, the call returns an error that matches ErrResultUnknown.
//
// # What counts against an endpoint
//
//   - Failures are a 5xx status other than 501 and 505, a transport error, and a response body that
//     breaks off midway. A rejected certificate, an impossible address and a CONNECT that a proxy
//     denies are failures too, but such a request is retried only if the group has another
//     endpoint, or if this one has succeeded within the last two minutes. A proxy's response to
//     CONNECT is no denial if it is 408, 429, or a 5xx status other than 501 and 505. A denial with
//     the proxy's own reason phrase, such as "403 Filtered", may be retried before it is recognized.
//     A call waits, whatever its method, if the host or the proxy refuses connections, if its name
//     does not resolve, or if the proxy responds to CONNECT with a status such as 429 or 503.
//   - Neutral results are other retryable statuses, such as 429, which may concern only one
//     customer's quota, and failures that an Internal endpoint attributes to a downstream
//     dependency.
//   - Successes are all other statuses. An endpoint that returns 404 is healthy.
//
// A request that ends by the caller's deadline or cancellation is a failure if nearly all responses
// take clearly less time, because requests end that way when a server hangs or the network drops
// packets. Otherwise it is neutral. Long polls also end that way whenever there is no event. Mark
// them, or they open the breaker for all other calls:
//
//	req = req.WithContext(breaker.WithLongPoll(req.Context()))
//
// # RPC protocols
//
// The responses of gRPC and gRPC-Web, and the streams of Connect, have status 200 even if the call has
// failed. They count by their own code, like the equivalent HTTP status. After a wait or a retry, the
// headers Connect-Timeout-Ms and Grpc-Timeout are shortened by the time that has passed, unless the
// request appears to be signed. It appears so if it has an Authorization other than Bearer, Basic,
// Token or ApiKey, or if the name of a header or query parameter has a word such as signature, sig,
// mac or jws.
//
// A stream is retried only if its error comes promptly and before any message. A later failure goes
// to the caller, and still counts against the endpoint. The exception is deadline_exceeded after a
// message of Connect or gRPC-Web, which is how many watches end.
//
// # Headers for internal endpoints
//
// Endpoints marked as Internal receive the number of previous attempts and the timeout of the
// current one. They can respond that a retry is useless, which ends the call, or that a downstream
// dependency is at fault; see package retryhttp. For all other endpoints the Transport removes
// these headers from requests and responses.
//
// # RPC codes
//
// The code resource_exhausted counts as 429, unavailable as 503, deadline_exceeded as 504, and unknown,
// internal and data_loss as 500, but with no retry by default. Any other error counts as 400. A plain error
// from a handler has the code unknown, so give bad requests a code such as invalid_argument.
//
// The transport waits 20 ms after the headers for a code or a message. A later code causes no retry, and counts
// against the endpoint only if it maps to 5xx. The call counts as a success until the caller reads that code,
// so a probe whose failure comes late closes the circuit breaker. A process that is short of CPU can miss the
// 20 ms too.
//
// # Special connections
//
//   - To rotate a client certificate, call CloseIdleConnections on the http.Client. The Transport makes copies
//     of its base, whose connections a call on the base itself misses.
//   - For HTTP/2 without TLS, give NewTransport an http.Transport whose Protocols has only UnencryptedHTTP2.
//   - A POST fails if the server resets its HTTP/2 stream with PROTOCOL_ERROR, which a Go server with a low
//     stream limit can do in a burst. If it may run twice, mark it with Resend.
//   - With your own GetBody, let Close interrupt a Read that blocks. If a base transport logs the body, let it
//     read its copy before RoundTrip returns.
//
// # Many hosts
//
// Only the hosts in Hosts and Groups, and up to 32 others, share their state with the cluster and appear in the
// log. Metrics count the rest together as other_hosts. List the hosts that you need to monitor. To change the
// settings of a host at run time, create its group yourself and list it in Groups.
package failoverhttp
