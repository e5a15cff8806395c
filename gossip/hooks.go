package gossip

import "github.com/murmuration-go/murmuration/inspect"

// Hooks are optional callbacks for changes in the cluster. Except for Joined, they run on the
// coordination goroutine, after Health and Members have been updated. They must return quickly,
// because no messages are sent and no advice is renewed while they run. They must not call Close,
// which waits for that goroutine, or Leave, which blocks for a long time.
type Hooks struct {
	// Joined is called once, with the Cluster that Join is about to return, on Join's goroutine.
	Joined func(c *Cluster)

	// ModeChange is called for each change of mode.
	ModeChange func(from, to inspect.ClusterMode, reason string)

	// MembersChanged is called with the number of live members when that changes. Several changes
	// at nearly the same time may cause a single call.
	MembersChanged func(n int)

	// Incident is called with this process's record when an incident has ended. It
	// is not called for the incidents of other members.
	Incident func(inspect.Incident)
}
