package roster

import (
	"sync"

	"github.com/hashicorp/memberlist"
)

// Feed passes the events of one memberlist instance to a roster, until it is closed.
//
// An instance's suspicion timers still fire after its Shutdown. Without Close, an instance that has
// been replaced could remove a live member. Its successor would never add that member again,
// because it has seen no change.
type Feed struct {
	mu     sync.Mutex // held during an event, so that Close waits for it
	roster *Roster
	closed bool
}

// NewFeed returns the event delegate for a new memberlist instance.
func (r *Roster) NewFeed() *Feed { return &Feed{roster: r} }

// NotifyJoin implements memberlist.EventDelegate.
func (f *Feed) NotifyJoin(n *memberlist.Node) { f.pass(f.roster.NotifyJoin, n) }

// NotifyUpdate implements memberlist.EventDelegate.
func (f *Feed) NotifyUpdate(n *memberlist.Node) { f.pass(f.roster.NotifyUpdate, n) }

// NotifyLeave implements memberlist.EventDelegate.
func (f *Feed) NotifyLeave(n *memberlist.Node) { f.pass(f.roster.NotifyLeave, n) }

func (f *Feed) pass(notify func(*memberlist.Node), n *memberlist.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed {
		notify(n)
	}
}

// Close drops all further events. Once it has returned, the instance no longer changes the roster.
func (f *Feed) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
}
