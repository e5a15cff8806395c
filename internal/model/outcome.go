package model

// Outcome is how an attempt ended, as evidence about its endpoint.
type Outcome uint8

// The outcomes of an attempt.
const (
	Success Outcome = iota
	Failure         // the endpoint is at fault
	Slow            // a failure that counts as slow regardless of its duration: a timeout
	Neutral         // nothing was learned: for example, the caller left, or could not get credentials

	// Breakers and limits count none of these, as they do not count Neutral.
	Responded // the server responded properly, with an error that the program has marked as neutral
	Paused    // the server asked for a pause, as with 429
	Unproven  // a response began, but takes the place of one that broke after it had counted as a success
)

// Failed reports whether the outcome is evidence against the endpoint.
func (o Outcome) Failed() bool { return o == Failure || o == Slow }

// Counts reports whether breakers, limits and outlier detection count the outcome.
func (o Outcome) Counts() bool { return o < Neutral }

// Proper reports whether the server responded properly.
func (o Outcome) Proper() bool { return o == Success || o == Responded }

// AttemptResult describes how an attempt ended, from the sender's point of view.
type AttemptResult struct {
	OK            bool
	Excused       bool // the attempt failed through no fault of the endpoint
	Responded     bool // with Excused: its error is the response of a server that works
	Paused        bool // with Excused: the server asked for a pause
	TimedOut      bool
	CallerLeft    bool // the caller stopped waiting, whatever the result
	AbandonedLate bool // the attempt had already taken longer than expected by then
}

// Outcome classifies the result as evidence about the endpoint.
func (e AttemptResult) Outcome() Outcome {
	switch {
	case e.CallerLeft && !e.AbandonedLate:
		return Neutral
	case e.OK:
		return Success
	case e.Excused && e.Paused:
		return Paused
	case e.Excused && e.Responded:
		return Responded
	case e.Excused:
		return Neutral
	case e.CallerLeft, e.TimedOut:
		return Slow
	}
	return Failure
}
