// Package middleware is what the servers of packages retryhttp and retrygrpc do whatever their protocol: they read what a client
// says about its request. Package blame finds out whose fault it is if the request fails.
package middleware

import (
	"context"
	"strconv"
	"strings"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// Serve returns the context for serving a request whose client says how many attempts it has made before. These are the
// values that it has sent; see readPrevious. Anybody can say that, so it costs the request its own retries and nobody else
// anything.
func Serve(ctx context.Context, told ...string) context.Context {
	return attempts.Serve(ctx, readPrevious(told...), true)
}

// ServeInternal is Serve for a server that only the program's own services can reach. What they say is
// believed, so the request keeps its retries, and its calls pay the budget as those within a retry do.
func ServeInternal(ctx context.Context, told ...string) context.Context {
	return attempts.Serve(ctx, readPrevious(told...), false)
}

// readPrevious reads the number of earlier attempts that another process has sent: decimal
// digits, however many. It returns at most attempts.MaxPrevious. It returns the largest of several
// values and ignores invalid ones; without a valid value it returns 0.
func readPrevious(values ...string) (most int) {
	for _, v := range values {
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

// ServeClass returns the context for serving a request whose client has told these classes, of which the lowest counts.
// Words that it does not know count as not told, and so does a class above the one that the client is trusted with. Only
// clients that are trusted with every class can tell a turn, since a low one is as good as a higher class.
func ServeClass(ctx context.Context, told ...string) context.Context {
	if len(told) > 0 {
		attempts.UseClasses()
	}
	if !attempts.HasClasses() {
		return ctx
	}
	trusted := attempts.Of(ctx).Priority.Trusted
	class, known, turn := trusted, trusted > criticality.Critical, criticality.Turn(0)
	for _, value := range told {
		for word := range strings.SplitSeq(value, ";") { // a later release may add something
			word = strings.ToLower(strings.TrimSpace(word))
			if c, ok := criticality.ParseClass(word); ok && c >= trusted {
				class, known = max(c, class), true
			}
			if number, ok := strings.CutPrefix(word, attempts.TurnIs); ok && trusted == criticality.CriticalPlus {
				n, _ := strconv.ParseUint(number, 10, 16) // 0 if it is none
				turn = max(turn, criticality.Turn(n))
			}
		}
	}
	if !known && turn == 0 {
		return ctx
	}
	return attempts.WithPriority(ctx, func(p *attempts.Priority) {
		if turn > 0 {
			p.Turn, p.Told = turn, true
		}
		if known {
			if p.Given {
				class = max(class, p.Class)
			}
			p.Class, p.Most, p.Given = class, class, true
		}
	})
}
