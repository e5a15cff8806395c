package membership

// Hooks are optional functions that are called when something changes. Except for Joined they run
// on the goroutine that does the coordination, after Health and Members have been updated. They
// must return quickly, because meanwhile nothing is sent and no advice is renewed. They must not
// call Close, which waits for that goroutine, nor Leave, which takes long.
type Hooks struct {
	// Joined is called once, with the Cluster that Join is about to return, on Join's goroutine.
	Joined func(c *Cluster)

	// ModeChange is called for each change of mode.
	ModeChange func(from, to Mode, reason string)

	// MembersChanged is called with the number of live members when that changes. Several changes
	// at nearly the same time may cause a single call.
	MembersChanged func(n int)

	// Incident is called when an incident of an endpoint is over, as this process saw it. It is not
	// called for the incidents of other members.
	Incident func(Incident)
}
