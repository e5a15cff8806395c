// Package middleware has the protocol-independent part of the server middleware in packages
// retryhttp and retrygrpc. It reads the retry count and the criticality that a client sends. When a
// request fails, it attributes the failure either to this server or to a downstream dependency.
// Only servers link it.
package middleware

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/model/dependence"
)

// Serve returns the context for serving a request. values are the counts of previous attempts that
// the client has sent; see readPrevious. The client is untrusted, so a count disables the retries
// of this request only, and does not affect other requests.
func Serve(ctx context.Context, values ...string) context.Context {
	return attempts.Serve(ctx, readPrevious(values...), true)
}

// ServeInternal is Serve for a server that only the program's own services can reach. Their counts
// are trusted, so the request keeps its retries, and its calls are charged to the budget like calls
// within a retry.
func ServeInternal(ctx context.Context, values ...string) context.Context {
	dependence.Process.NoteRequest()
	return attempts.Serve(ctx, readPrevious(values...), false)
}

// HasOwnDeadline reports whether an outer middleware of the server has set the deadline of ctx. sent
// says whether the client has sent a timeout. A deadline beyond half of that counts as the client's,
// because the client expects a response by then.
func HasOwnDeadline(ctx context.Context, timeout time.Duration, sent bool) bool {
	deadline, limited := ctx.Deadline()
	switch {
	case !limited:
		return false
	case !sent:
		return true
	}
	left := time.Until(deadline)
	return 0 < left && left < timeout/2
}

// readPrevious reads the number of earlier attempts that another process has sent: decimal
// digits, however many. It returns at most attempts.MaxPrevious. It returns the largest of several
// values and ignores invalid ones; without a valid value it returns 0.
func readPrevious(values ...string) (most int) {
	for v := range textutil.Elements(values) {
		n := 0
		for i := 0; i < len(v); i++ {
			if v[i] < '0' || v[i] > '9' {
				n = 0
				break
			}
			n = min(10*n+int(v[i]-'0'), attempts.MaxPrevious)
		}
		most = max(most, n)
	}
	return most
}

// ServeClass returns the context for serving a request whose client has sent these priority values.
// The lowest class counts. Unknown words are ignored, and so is a class above the one that the
// client is trusted with. Only a client that is trusted with every class may set the user hash,
// since a low hash has the same effect as a higher class.
func ServeClass(ctx context.Context, values ...string) context.Context {
	if len(values) > 0 {
		attempts.UseClasses()
	}
	if !attempts.HasClasses() {
		return ctx
	}
	trusted := attempts.Of(ctx).Priority.Trusted
	class := trusted
	known := trusted > inspect.Critical
	var hash criticality.UserHash
	for value := range textutil.Elements(values) {
		for word := range strings.SplitSeq(value, ";") { // a later release may add more words
			word = strings.ToLower(strings.TrimSpace(word))
			if c, ok := criticality.ParseClass(word); ok && c >= trusted {
				class = max(c, class)
				known = true
			}
			if number, ok := strings.CutPrefix(word, attempts.UserHashPrefix); ok && trusted == inspect.CriticalPlus {
				n, _ := strconv.ParseUint(number, 10, 16) // 0 if it is not a number
				hash = max(hash, criticality.UserHash(n))
			}
		}
	}
	if !known && hash == 0 {
		return ctx
	}
	return attempts.WithPriority(ctx, func(p *attempts.Priority) {
		if hash > 0 {
			p.UserHash = hash
			p.HashFromClient = true
		}
		if known {
			if p.HasClass {
				class = max(class, p.Class)
			}
			p.Class = class
			p.MaxClass = class
			p.HasClass = true
		}
	})
}
