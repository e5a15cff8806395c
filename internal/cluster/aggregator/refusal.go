package aggregator

const (
	refuses = .2   // share of the attempts that fail at once from which it matters why they do
	down    = .95  // share from which it does not work: that is no load
	memory  = .025 // by how much a tick counts, after ten seconds, in what is known of the reason
	unsure  = 8.   // ticks of errors for another reason that are believed to have been before: that holds until it is known better
	eased   = .05  // share that may go in addition after each tick without refusals for load
	fills   = .95  // part of what it answers that may go then: its queue is short, and those of higher classes are to find room

	offLeast = 16  // ticks for which retries stay off if they have brought the refusals back. Each time it is twice as many
	offMost  = 120 // so that they help again soon if calls begin to fail for another reason
	relapse  = 40  // ticks after which refusals that come back are not put down to the retries any more
)

// refusal finds out whether the endpoint refuses attempts for load. Then it answers as many, however many there are. If they fail
// for another reason, more of them bring more answers. Chance makes some more and some fewer in each tick, which is enough to tell.
type refusal struct {
	back     float64 // share of the calls that it does not answer; 0: it refuses none for load
	ok, fast float64 // attempts that were answered, and refused, in a tick; averages over some
	off      int32   // ticks for which retries stay off after the refusals
	on       int32   // ticks until these are forgotten

	ticks          float64 // since some are refused
	sent, answered float64 // the averages since then
	both, squared  float64 // the same of their product, and of the square of what was sent
}

func (r *refusal) step(t *seen) {
	r.ok += (t.ok - r.ok) * .3
	r.fast += (t.fast - r.fast) * .3
	share := r.fast / (r.ok + r.fast + .01)
	if r.ticks++; share < refuses/3 {
		r.ticks = 1
	}
	sent, counts := t.ok+t.fast+t.slow, max(1/r.ticks, memory)
	r.sent += (sent - r.sent) * counts
	r.answered += (t.ok - r.answered) * counts
	r.both += (sent*t.ok - r.both) * counts
	r.squared += (sent*sent - r.squared) * counts
	before := unsure*counts*r.sent + .01
	brings := (r.both - r.sent*r.answered + before*(1-share)) / (r.squared - r.sent*r.sent + before) // answers that one attempt more brings
	tooMany := min(max(1-fills*r.ok/Tick.Seconds()/max(t.wanted, .01), .01), .99)
	r.on = max(r.on-1, 0)
	switch {
	case share > down:
		r.back, r.on = 0, 0
	case share > refuses && brings < (1-share)/4 && enough(min(t.answered, t.refused), t.present),
		r.back > 0 && share > refuses/3 && brings < (1-share)/4:
		r.begin()
		r.back = tooMany
	case r.on > relapse+r.off && share > refuses/3: // without retries nothing else saves the calls of higher classes
		r.back = tooMany
	default:
		r.back = max(r.back-eased, 0)
	}
}

// begin notes that there are refusals for load. Where a refusal costs the endpoint something, retries alone keep it overloaded: the
// refusals end when they are off, and are back soon after them.
func (r *refusal) begin() {
	switch {
	case r.on == 0:
		r.off = 0
	case r.back == 0:
		r.off = min(max(2*r.off, offLeast), offMost)
	}
	r.on = r.off + relapse + r.off
}

// bars reports whether there are no retries, since they would only bring refusals.
func (r *refusal) bars() bool { return r.back > 0 || r.on > relapse+r.off }
