package waitqueue

import "time"

const (
	// slowFactor is the multiple of the median from which a success is evidence of a queue.
	slowFactor = 1.25

	// These are the scores of a success. Five slow ones in a row show a queue, and so do two that also
	// exceed the 95th percentile. Two that take at most the median always show that it has gone. A false
	// alarm at queueScore only delays calls, so failing one takes maxScore.
	rareScore  = 3
	slowScore  = 1
	fastScore  = -4
	queueScore = 5
	maxScore   = 12
)

// queueing detects that requests queue at the server, by a cumulative sum over its successes.
//
// A server that sheds load keeps its queue short, so its latency may rise by only a half, and a replica
// may see only one success a second. The percentile tells such a rise from the usual variation.
type queueing struct {
	tail  time.Duration // the 95th percentile as of the first success after the median was recorded
	score int
}

// add records a success. median is the latency without a queue, or 0 if that is unknown.
func (q *queueing) add(s Success, median time.Duration) {
	if q.tail == 0 {
		q.tail = s.Tail
	}
	q.score = min(max(q.score+q.scoreOf(s, median), 0), maxScore)
}

func (q *queueing) scoreOf(s Success, median time.Duration) int {
	if s.Elsewhere || median == 0 {
		return fastScore // The latency says nothing about the endpoint that rejects requests.
	}
	latency := s.Latency - latencyNoise
	switch {
	case latency <= median:
		return fastScore
	case float64(latency) <= slowFactor*float64(median):
		return 0
	case q.tail > 0 && latency > q.tail:
		return rareScore
	}
	return slowScore
}

// evident reports whether the latest successes have waited in a queue.
func (q *queueing) evident() bool { return q.score >= queueScore }

// certain reports whether that evidence is as strong as it can be.
func (q *queueing) certain() bool { return q.score == maxScore }
