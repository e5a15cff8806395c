package aggregator

const (
	// minRejectionRate is the share of fast failures above which their cause is examined.
	minRejectionRate = .2
	// outageRejectionRate is the share above which the endpoint is down rather than overloaded.
	outageRejectionRate = .95
	// minTickWeight is the weight of a tick in the regression, reached after ten seconds.
	minTickWeight = .025
	// priorTicks is the weight, in ticks, of the prior assumption that failures are unrelated to
	// load. It prevails until there is enough evidence.
	priorTicks = 8.
	// shedDecay is how much the shed ratio falls in each tick without load shedding.
	shedDecay = .05
	// sheddingUtilization is the share of the endpoint's goodput that is admitted while it sheds
	// load. Its queue is short, and critical calls need spare capacity.
	sheddingUtilization = .95

	// minRetryBanTicks is how long retries stay off after they have brought the rejections back.
	// The ban doubles with each relapse.
	minRetryBanTicks = 16
	// maxRetryBanTicks caps the ban, so that retries soon help again if calls start to fail for
	// another reason.
	maxRetryBanTicks = 120
	// relapseTicks is the time after a ban within which new rejections are attributed to retries.
	relapseTicks = 40
)

// shedDetector detects that the endpoint sheds load, by a linear regression of successes on
// attempts. An endpoint that sheds load serves the same number of attempts however many it gets. If
// attempts fail for another reason, more attempts bring more successes. Random variation between
// ticks is enough to tell the two apart.
type shedDetector struct {
	shedRatio float64 // share of the calls that the endpoint cannot serve; 0 if it sheds none
	ok, fast  float64 // moving averages of the successes and fast failures in a tick
	banTicks  int32   // ticks for which retries stay off after the rejections end
	ticksLeft int32   // ticks until the rejections are forgotten

	ticks            float64 // since the rejections began
	sent, succeeded  float64 // means of the attempts and successes in a tick since then
	product, squared float64 // means of attempts * successes, and of attempts squared
}

func (r *shedDetector) step(t *observation) {
	r.ok += (t.ok - r.ok) * .3
	r.fast += (t.fast - r.fast) * .3
	share := r.fast / (r.ok + r.fast + .01)
	if r.ticks++; share < minRejectionRate/3 {
		r.ticks = 1
	}
	sent, counts := t.ok+t.fast+t.slow, max(1/r.ticks, minTickWeight)
	r.sent += (sent - r.sent) * counts
	r.succeeded += (t.ok - r.succeeded) * counts
	r.product += (sent*t.ok - r.product) * counts
	r.squared += (sent*sent - r.squared) * counts
	before := priorTicks*counts*r.sent + .01
	// slope is the number of successes that one more attempt brings.
	slope := (r.product - r.sent*r.succeeded + before*(1-share)) / (r.squared - r.sent*r.sent + before)
	excess := min(max(1-sheddingUtilization*r.ok/Tick.Seconds()/max(t.demand, .01), .01), .99)
	r.ticksLeft = max(r.ticksLeft-1, 0)
	switch {
	case share > outageRejectionRate:
		r.shedRatio, r.ticksLeft = 0, 0
	case share > minRejectionRate && slope < (1-share)/4 && hasQuorum(min(t.succeeding, t.rejected), t.present),
		r.shedRatio > 0 && share > minRejectionRate/3 && slope < (1-share)/4:
		r.begin()
		r.shedRatio = excess
	// While retries are off, only shedding at the client protects the more critical calls.
	case r.ticksLeft > relapseTicks+r.banTicks && share > minRejectionRate/3:
		r.shedRatio = excess
	default:
		r.shedRatio = max(r.shedRatio-shedDecay, 0)
	}
}

// begin records that the endpoint sheds load. If a rejection costs the endpoint some work, retries
// alone can keep it overloaded: the rejections end when retries are off, and return soon after
// retries do. Each such relapse lengthens the ban on retries.
func (r *shedDetector) begin() {
	switch {
	case r.ticksLeft == 0:
		r.banTicks = 0
	case r.shedRatio == 0:
		r.banTicks = min(max(2*r.banTicks, minRetryBanTicks), maxRetryBanTicks)
	}
	r.ticksLeft = r.banTicks + relapseTicks + r.banTicks
}

// bansRetries reports whether retries are off because they would only be rejected.
func (r *shedDetector) bansRetries() bool {
	return r.shedRatio > 0 || r.ticksLeft > relapseTicks+r.banTicks
}
