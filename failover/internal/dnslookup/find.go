package dnslookup

import (
	"context"
	"net"
	"time"
)

// certain is for how long at first only a lookup without errors counts.
const certain = 2 * time.Second

// Find looks the name up like Servers, and is strict about errors. Other resolvers go on to the next search domain, where
// a wildcard may lead to somebody else, and take the one family that they get for all there is.
//
// But a search domain may always fail, and the name be in another one. So if no lookup has succeeded yet after some
// seconds, Find takes what a program finds that calls the name itself. The next answer without errors replaces that.
func (n *Name) Find(ctx context.Context, r *net.Resolver, again bool) ([]Server, error) {
	strict := &net.Resolver{PreferGo: r.PreferGo, Dial: r.Dial, StrictErrors: true}
	if n.sure {
		return n.Servers(ctx, strict, again)
	}
	if n.began.IsZero() {
		n.began = time.Now()
	}
	until := n.began.Add(certain)
	asking, enough := context.WithCancel(ctx)
	defer enough()
	guessing, stop := context.WithCancel(ctx)
	defer stop()
	guesses := make(chan []Server, 1)
	go func(n Name) {
		var found []Server
		select {
		case <-guessing.Done():
		case <-time.After(time.Until(until)):
			found, _ = n.Servers(guessing, r, again)
		}
		if len(found) > 0 {
			enough()
		}
		guesses <- found
	}(*n)
	list, err := n.Servers(asking, strict, again)
	if n.sure = err == nil; n.sure {
		n.Anew = n.Anew || n.guessed
	} else if failed(err) && !time.Now().Before(until) {
		if found := <-guesses; len(found) > 0 {
			n.guessed = true
			return found, nil
		}
	}
	return list, err
}
