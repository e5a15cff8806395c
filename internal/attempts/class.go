package attempts

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// Priority says how much the calls of a context matter.
type Priority struct {
	Turn    criticality.Turn // of the user for whom they are made; 0: unknown
	Told    bool             // a client has said the turn
	Class   criticality.Class
	Given   bool              // somebody has said the class
	Most    criticality.Class // the highest class that the calls may have, since they are made for a call of that class
	Trusted criticality.Class // the highest class that the clients of a server may say
}

var classes atomic.Bool

// UseClasses says that this process has to do with classes.
func UseClasses() { classes.Store(true) }

// HasClasses reports whether it has.
func HasClasses() bool { return classes.Load() }

// WithPriority returns a context that has the Priority of ctx as change leaves it.
func WithPriority(ctx context.Context, change func(*Priority)) context.Context {
	UseClasses()
	return With(ctx, func(t *Terms) { change(&t.Priority) })
}

// Turn returns the turn of the calls. It is that of their user, or else one for all calls that are made for
// the same request. It is 0 for other calls, and if this process has nothing to do with classes.
func (t *Terms) Turn() criticality.Turn {
	if t.Priority.Turn > 0 || !HasClasses() {
		return t.Priority.Turn
	}
	return t.Request().Turn()
}

// TurnIs stands before the turn in what a server is told.
const TurnIs = "turn="

// TellClass returns what to tell a server of the class of a call and its turn, or "" if nobody has said anything about
// them.
func (t *Terms) TellClass() string {
	p := &t.Priority
	if !p.Given && p.Turn == 0 {
		return ""
	}
	var words []string
	if p.Given {
		words = append(words, p.Class.String())
	}
	if turn := t.Turn(); turn > 0 {
		words = append(words, TurnIs+strconv.Itoa(int(turn)))
	}
	return strings.Join(words, "; ")
}
