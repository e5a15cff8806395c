package command

import "time"

// Lag describes how late the scheduler woke a goroutine. Real-time measurements are unreliable
// while the lag is high.
type Lag struct {
	Max          time.Duration
	LateFraction float64 // fraction of the wake-ups that were more than 100 ms late
}

// MeasureLag samples the scheduling lag at the given interval. The function it returns ends the
// measurement, and must be called exactly once.
func MeasureLag(interval time.Duration) (stop func() Lag) {
	const lateThreshold = 100 * time.Millisecond
	result := make(chan Lag)
	go func() {
		var lag Lag
		for samples, late := 1.0, 0.0; ; samples++ {
			due := time.Now().Add(interval)
			select {
			case <-time.After(interval):
			case result <- lag:
				return
			}
			delay := time.Since(due)
			if delay > lateThreshold {
				late++
			}
			lag = Lag{max(lag.Max, delay), late / samples}
		}
	}()
	return func() Lag { return <-result }
}
