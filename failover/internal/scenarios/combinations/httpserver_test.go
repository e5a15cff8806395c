package combinations

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

const redirectedQuery = "redirected"

func (s *server) startHTTP() (stop func()) {
	switch s.middleware {
	case publicMiddleware:
		return s.listenHTTP(retryhttp.Handler(s))
	case internalMiddleware:
		return s.listenHTTP(retryhttp.Internal(s))
	}
	return s.listenHTTP(s)
}

// listenHTTP serves HTTP/1 and HTTP/2.
func (s *server) listenHTTP(h http.Handler) (stop func()) {
	srv := &http.Server{
		Handler:   h,
		ErrorLog:  log.New(serverLog{s.w.results}, "", 0),
		HTTP2:     &http.HTTP2Config{MaxConcurrentStreams: s.maxStreams},
		Protocols: new(http.Protocols),
	}
	srv.Protocols.SetHTTP1(true)
	srv.Protocols.SetUnencryptedHTTP2(true)
	go srv.Serve(s.host)
	return func() { srv.Close() }
}

func isHealthCheck(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, healthPath) }

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if isHealthCheck(r) {
		if !s.healthy() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		return
	}
	x := s.w.findCall(r.Header.Get(callHeader))
	if x == nil {
		return
	}
	w.Header().Set(callHeader, fmt.Sprint(x.id))
	if s.w.clock == inVirtualTime && x.interrupts && r.ProtoMajor == 1 {
		// Otherwise net/http waits for a mutex to drain the body, which stops virtual time.
		w.Header().Set("Connection", "close")
	}
	a := s.arrive(x)
	redirects := a.fault == redirecting && r.URL.RawQuery != redirectedQuery
	if !redirects {
		x.recordRun()
		x.recordServerName(r.Host)
	}
	if a.fault != early {
		got, err := io.ReadAll(r.Body)
		x.checkRequest(got, err)
		if err != nil {
			panic(http.ErrAbortHandler)
		}
	}
	if redirects {
		http.Redirect(w, r, "http://"+r.Host+"/x?"+redirectedQuery, http.StatusTemporaryRedirect)
		return
	}

	code := s.handle(r.Context(), w.Header(), a)
	switch {
	case s.stopsSilently(r.Context()):
		w.WriteHeader(http.StatusOK) // A framework does this when its handler has written nothing.
	case x.kind == duplex:
		respondWithTrailer(r.Context(), w, a, code)
	case code == http.StatusOK:
		respondWithContent(w, r, a)
	default:
		respondWithErrorPage(r.Context(), w, a, code)
	}
}

// handle does the work unless the fault prevents that, and returns the status of the response.
func (s *server) handle(ctx context.Context, h http.Header, a arrival) int {
	d := a.dice
	gatewayError := pick(d, http.StatusServiceUnavailable, http.StatusServiceUnavailable, http.StatusBadGateway, http.StatusGatewayTimeout)
	switch a.fault {
	case unavailable, early:
		return gatewayError
	case verbose:
		return http.StatusServiceUnavailable
	case shedding, pausing:
		h.Set("Retry-After", "1")
		return http.StatusServiceUnavailable
	case throttling:
		h.Set("Retry-After", pick(d, "0", "1", "2"))
		h.Set("X-Ratelimit-Limit", pick(d, "100", "100", "20"))
		h.Set("X-Ratelimit-Remaining", pick(d, "0", "0", "5"))
		h.Set("X-Ratelimit-Reset", pick(d, "1", "2"))
		return http.StatusTooManyRequests
	case broken:
		return http.StatusInternalServerError
	case aborting:
		sleep(ctx, a.latency)
		panic(http.ErrAbortHandler)
	case failingAfterWork:
		s.work(ctx, a)
		return gatewayError
	case losingResponse:
		s.work(ctx, a)
		panic(http.ErrAbortHandler)
	}
	if s.work(ctx, a) != nil {
		return http.StatusServiceUnavailable
	}
	return http.StatusOK
}

// pausesInBody reports whether the response's body arrives in two parts.
func (a arrival) pausesInBody() bool {
	switch a.fault {
	case cutting, stalling, verbose:
		return true
	}
	return a.kind == events || a.kind == duplex
}

// respondWithContent responds with the call's result, or with the range that resumes it.
func respondWithContent(w http.ResponseWriter, r *http.Request, a arrival) {
	h, code, body := w.Header(), http.StatusOK, a.response()
	h.Set(sizeHeader, strconv.Itoa(len(body)))
	h.Set("Etag", fmt.Sprintf(`"%d"`, a.id))
	h.Set("Accept-Ranges", "bytes")
	var from int
	if _, err := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-", &from); err == nil && from < len(body) {
		h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, len(body)-1, len(body)))
		code = http.StatusPartialContent
		body = body[from:]
	}
	if a.kind == read {
		h.Set("Content-Length", strconv.Itoa(len(body)))
	}
	writeResponse(r.Context(), w, a, code, body)
}

func respondWithErrorPage(ctx context.Context, w http.ResponseWriter, a arrival, code int) {
	size := pick(a.dice, 0, 40, 40, 3000)
	if a.fault == verbose {
		size = pick(a.dice, 5000, 5000, 64<<10, 64<<10+1, 300<<10)
	}
	w.Header().Set(sizeHeader, strconv.Itoa(size))
	w.Header().Set(pageHeader, "error")
	writeResponse(ctx, w, a, code, a.errorPage(size))
}

// writeResponse applies the faults that concern the body.
func writeResponse(ctx context.Context, w http.ResponseWriter, a arrival, code int, body []byte) {
	d := a.dice
	if a.kind == events {
		w.Header().Set("Content-Type", "text/event-stream")
	} else if d.chance(.5) {
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	}
	w.WriteHeader(code)
	split := d.IntN(len(body) + 1)
	w.Write(body[:split])
	if a.pausesInBody() {
		http.NewResponseController(w).Flush()
		pause := pick(d, 0, 5*ms, 20*ms, 50*ms, 250*ms)
		if a.fault == stalling {
			pause = pick(d, time.Second, 5*time.Second)
		}
		if !sleep(ctx, pause) || a.fault == cutting {
			panic(http.ErrAbortHandler)
		}
	}
	w.Write(body[split:])
}

// respondWithTrailer responds as a gRPC server does to a program that uses an http.Client.
func respondWithTrailer(ctx context.Context, w http.ResponseWriter, a arrival, code int) {
	const grpcOK, grpcUnavailable = "0", "14"
	status, body := grpcOK, a.response()
	if code != http.StatusOK {
		status, body = grpcUnavailable, nil
	}
	h := w.Header()
	h.Set("Content-Type", "application/grpc")
	h.Set(sizeHeader, strconv.Itoa(len(body)))
	prefix := http.TrailerPrefix
	if a.dice.chance(.5) { // The trailer is announced.
		prefix = ""
		h.Set("Trailer", "Grpc-Status, Grpc-Message")
	}
	http.NewResponseController(w).Flush()
	if !sleep(ctx, pick(a.dice, 0, 0, 5*ms, 20*ms, 20*ms, 60*ms)) {
		panic(http.ErrAbortHandler)
	}
	w.Write(body)
	h.Set(prefix+"Grpc-Status", status)
	h.Set(prefix+"Grpc-Message", a.privateText())
}
