package attempts

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// Priority is the criticality of a context's calls, which decides the order of load shedding.
type Priority struct {
	UserHash       criticality.UserHash // hash of the user for whom the calls are made; 0 if unknown
	HashFromClient bool                 // the hash came from a client
	Class          inspect.Class
	HasClass       bool          // the class was set explicitly
	MaxClass       inspect.Class // the highest class allowed: that of the request being served
	Trusted        inspect.Class // the highest class that a server accepts from its clients
}

var classes atomic.Bool

// UseClasses records that this process uses criticality classes.
func UseClasses() { classes.Store(true) }

// HasClasses reports whether UseClasses has been called.
func HasClasses() bool { return classes.Load() }

// WithPriority returns a child of ctx whose Priority is modified by change.
func WithPriority(ctx context.Context, change func(*Priority)) context.Context {
	UseClasses()
	return With(ctx, func(t *Terms) { change(&t.Priority) })
}

// UserHash returns the user hash of the calls. Without a user, it is a random value that all calls for
// the same incoming request share. It is 0 if there is no such request, or if this process does not
// use classes.
func (t *Terms) UserHash() criticality.UserHash {
	if t.Priority.UserHash > 0 || !HasClasses() {
		return t.Priority.UserHash
	}
	return t.Request().UserHash()
}

// UserHashPrefix precedes the user hash in the priority header.
const UserHashPrefix = "turn="

// PriorityHeader returns the header value that passes the class and the user hash to a server, or
// "" if neither is set.
func (t *Terms) PriorityHeader() string {
	p := &t.Priority
	if !p.HasClass && p.UserHash == 0 {
		return ""
	}
	var words []string
	if p.HasClass {
		words = append(words, p.Class.String())
	}
	if turn := t.UserHash(); turn > 0 {
		words = append(words, UserHashPrefix+strconv.Itoa(int(turn)))
	}
	return strings.Join(words, "; ")
}
