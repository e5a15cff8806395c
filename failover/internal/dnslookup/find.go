package dnslookup

import (
	"context"
	"net"
	"time"
)

// strictOnlyFor is how long after the first lookup Find accepts only results without errors.
const strictOnlyFor = 2 * time.Second

// Find is like Servers, with strict errors. After an error a lenient resolver goes on to the next
// search domain, where a wildcard may match another service, or returns one IP family as if it were
// the whole result.
//
// But one search domain may always fail while the name is in another. So if no strict lookup has
// succeeded after strictOnlyFor, Find returns the lenient result, which a program that dials the
// name would get. The next strict result replaces it, and so does a lenient "not found".
func (n *Name) Find(ctx context.Context, r *net.Resolver, again bool) ([]Server, error) {
	strict := &net.Resolver{PreferGo: r.PreferGo, Dial: r.Dial, StrictErrors: true}
	if n.strictOK {
		return n.Servers(ctx, strict, again)
	}
	if n.began.IsZero() {
		n.began = time.Now()
	}
	until := n.began.Add(strictOnlyFor)
	strictCtx, stopStrict := context.WithCancel(ctx)
	defer stopStrict()
	lenientCtx, stopLenient := context.WithCancel(ctx)
	defer stopLenient()
	type result struct {
		servers []Server
		err     error
	}
	lenient := make(chan result, 1)
	go func(n Name) {
		var found result
		select {
		case <-lenientCtx.Done():
		case <-time.After(time.Until(until)):
			found.servers, found.err = n.Servers(lenientCtx, r, again)
		}
		if len(found.servers) > 0 {
			stopStrict()
		}
		lenient <- found
	}(*n)
	list, err := n.Servers(strictCtx, strict, again)
	n.strictOK = err == nil
	if failed(err) && !time.Now().Before(until) {
		found := <-lenient
		if len(found.servers) > 0 {
			n.usedLenient = true
			return found.servers, nil
		}
		if n.usedLenient && NotFound(found.err) {
			return nil, found.err
		}
	}
	return list, err
}
