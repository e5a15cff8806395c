package model

// Outcome is how an attempt ended, as evidence about its endpoint.
type Outcome uint8

// The outcomes of an attempt.
const (
	Success Outcome = iota
	Failure         // the endpoint is at fault
	Slow            // a failure that counts as slow regardless of its duration: a timeout
	Neutral         // not evidence: the caller cancelled the attempt or made a mistake
)

// AttemptResult describes how an attempt ended, from the sender's point of view.
type AttemptResult struct {
	OK         bool
	Excused    bool // the attempt failed through no fault of the endpoint
	TimedOut   bool
	CallerLeft bool // the caller stopped waiting, whatever the result
	Overdue    bool // the attempt had already taken longer than expected by then
}

// Outcome classifies the result as evidence about the endpoint.
func (e AttemptResult) Outcome() Outcome {
	switch {
	case e.CallerLeft && !e.Overdue:
		return Neutral
	case e.OK:
		return Success
	case e.Excused:
		return Neutral
	case e.CallerLeft, e.TimedOut:
		return Slow
	}
	return Failure
}
