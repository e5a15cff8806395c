package failoverhttp

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// RPC clients tell the server how long they will wait. They set that header once, before the Transport
// waits or retries, so the server would go on working for a caller that has left.

const (
	connectTimeout = "Connect-Timeout-Ms"
	grpcTimeout    = "Grpc-Timeout"
)

// minDeduction is the shortest delay that is worth a copy of the headers.
const minDeduction = 10 * time.Millisecond

// timeToDeduct returns by how much the RPC timeouts of the next attempt must be shortened.
func (x *exchange) timeToDeduct() time.Duration {
	if x.began == 0 {
		return 0
	}
	elapsed := clock.Now() - x.began
	if elapsed < minDeduction || mayBeSigned(x.req) {
		return 0
	}
	return elapsed
}

// shortenRPCTimeouts deducts elapsed from the RPC timeouts in h. It keeps a value that is malformed. It
// also keeps one that has expired, because a caller that still waits has not meant it as its deadline.
func shortenRPCTimeouts(h http.Header, elapsed time.Duration) {
	if left := parseCount(h.Get(connectTimeout), 10, time.Millisecond) - elapsed; left > 0 {
		h.Set(connectTimeout, strconv.FormatInt(max(left.Milliseconds(), 1), 10))
	}
	if left := parseGRPCTimeout(h.Get(grpcTimeout)) - elapsed; left > 0 {
		h.Set(grpcTimeout, formatGRPCTimeout(left))
	}
}

// parseCount returns the duration of a decimal number of units, or 0 if it is malformed or too large.
func parseCount(digits string, maxDigits int, unit time.Duration) time.Duration {
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil || len(digits) > maxDigits {
		return 0
	}
	d := time.Duration(n) * unit
	if d/unit != time.Duration(n) {
		return 0
	}
	return d
}

// A Grpc-Timeout has at most eight digits, and one of these letters for its unit.
const (
	grpcUnitLetters = "numSMH"
	maxGRPCDigits   = 8
)

var grpcUnits = [...]time.Duration{time.Nanosecond, time.Microsecond, time.Millisecond, time.Second, time.Minute, time.Hour}

// parseGRPCTimeout returns the duration of a Grpc-Timeout, or 0 if it is malformed or too large.
func parseGRPCTimeout(value string) time.Duration {
	if value == "" {
		return 0
	}
	last := len(value) - 1
	i := strings.IndexByte(grpcUnitLetters, value[last])
	if i < 0 {
		return 0
	}
	return parseCount(value[:last], maxGRPCDigits, grpcUnits[i])
}

// formatGRPCTimeout returns d in the smallest unit in which it fits. Every duration fits in hours.
func formatGRPCTimeout(d time.Duration) string {
	for i := 0; ; i++ {
		digits := strconv.FormatInt(int64(d/grpcUnits[i]), 10)
		if len(digits) <= maxGRPCDigits {
			return digits + grpcUnitLetters[i:i+1]
		}
	}
}

// mayBeSigned reports whether a request may have a signature that covers its headers. No standard says
// where a signature goes, so this goes by names.
func mayBeSigned(r *http.Request) bool {
	if slices.ContainsFunc(r.Header["Authorization"], mayBeSignature) {
		return true
	}
	for name := range r.Header {
		if namesSignature(name) {
			return true
		}
	}
	for name := range r.URL.Query() {
		if namesSignature(name) {
			return true
		}
	}
	return false
}

// mayBeSignature reports whether the value of an Authorization header may depend on other headers.
func mayBeSignature(credentials string) bool {
	scheme, _, _ := strings.Cut(credentials, " ")
	switch strings.ToLower(scheme) {
	case "basic", "bearer", "token", "apikey":
		return false
	}
	return true
}

// namesSignature reports whether a header or a query parameter may hold a signature, as Signature-Input,
// X-Amz-SignedHeaders, X-Auth-Mac and sig do.
func namesSignature(name string) bool {
	name = strings.ToLower(name)
	if strings.Contains(name, "signature") || strings.Contains(name, "hmac") {
		return true
	}
	for word := range strings.FieldsFuncSeq(name, func(r rune) bool { return !unicode.IsLetter(r) }) {
		if strings.HasPrefix(word, "sig") || word == "mac" || word == "jws" {
			return true
		}
	}
	return false
}
