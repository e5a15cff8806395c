package attempts

// Hint names the endpoint of a call's first attempt, or with Avoid one that it should pass over. Group is
// the *failover.Group of the call.
type Hint struct {
	Group        any
	Endpoint     string
	Avoid        bool
	Continuation *Continuation // nil unless the call continues a download
}

// Continuation describes a call that continues a download. If it fails, it does not count as a failed
// call, because the download may still succeed.
type Continuation struct {
	Excluded []string // the endpoints that cannot continue the download
	SentTo   string   // the endpoint of the response or else of the last attempt, which the transport sets
}

// ContinuationIn returns the Continuation for a call of the given group, or nil. h may be nil.
func (h *Hint) ContinuationIn(group any) *Continuation {
	if h == nil || h.Group != group {
		return nil
	}
	return h.Continuation
}

// Lasting returns the part of the hint that also applies after the first attempt, or nil if there is
// none. h may be nil.
func (h *Hint) Lasting() *Hint {
	if h == nil || h.Continuation == nil {
		return nil
	}
	return &Hint{Group: h.Group, Continuation: h.Continuation}
}
