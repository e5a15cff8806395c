package attempts

import "time"

// assumedChainLength is the number of servers, including the endpoint itself, if a response is OutOfTime.
// Its cause chain cannot tell, because that may be missing or incomplete.
const assumedChainLength = 5

// Margin returns the part of a timeout d that a client reserves for the response to travel back.
// Otherwise client and server would give up at the same moment, and the server's error would be
// lost.
func Margin(d time.Duration) time.Duration { return min(max(d, 0)/20, 50*time.Millisecond) }

// WithinMargin reports whether a server that was told the timeout would have given up when so much of it
// is left. It is told the timeout less the Margin, and over HTTP in whole milliseconds.
func WithinMargin(left, timeout time.Duration) bool { return left <= Margin(timeout)+time.Millisecond }

// Margins returns how much of a call's time can be left after a server has given up at its own deadline.
// took is the duration of the attempt. Each server in a chain leaves a Margin, and one more allows for
// took being shorter than the timeouts from which the servers have computed theirs.
func (m *Mark) Margins(took time.Duration) time.Duration {
	servers := 1
	if m.OutOfTime {
		servers = assumedChainLength
	}
	return time.Duration(servers+1) * Margin(took)
}
