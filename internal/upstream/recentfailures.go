package upstream

const (
	failurePeriods       = 6
	failurePeriodSeconds = 5
)

// recentFailures counts the failed calls of the last half minute. The rolling window of calls is too
// short for that: at a low failure rate it often holds no failure.
type recentFailures [failurePeriods]struct {
	period int64
	failed uint32
}

func (r *recentFailures) add(second int64, failed uint64) {
	period := second / failurePeriodSeconds
	b := &r[uint64(period)%failurePeriods]
	if b.period != period {
		b.period = period
		b.failed = 0
	}
	b.failed += uint32(failed)
}

// sum is valid on a nil receiver.
func (r *recentFailures) sum(second int64) (failed uint64) {
	if r == nil {
		return 0
	}
	for _, b := range r {
		if age := second/failurePeriodSeconds - b.period; 0 <= age && age < failurePeriods {
			failed += uint64(b.failed)
		}
	}
	return failed
}
