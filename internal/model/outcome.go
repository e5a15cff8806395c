package model

// Outcome is how an attempt ended, as evidence about its endpoint.
type Outcome uint8

// The outcomes of an attempt.
const (
	Success Outcome = iota
	Failure         // the endpoint is at fault
	Slow            // a failure that counts as slow whatever the clock says: a timeout
	Neutral         // says nothing about the endpoint: the caller cancelled or made a mistake
)

// Ending is how an attempt ended, as whoever sent it sees it.
type Ending struct {
	OK       bool
	Excused  bool // it failed, but through no fault of the endpoint
	TimedOut bool
	Left     bool // its caller waits no longer, whatever came of it
	Overdue  bool // by then it had taken longer than it should
}

// Outcome returns what the ending says about the endpoint.
func (e Ending) Outcome() Outcome {
	switch {
	case e.Left && !e.Overdue:
		return Neutral
	case e.OK:
		return Success
	case e.Excused:
		return Neutral
	case e.Left, e.TimedOut:
		return Slow
	}
	return Failure
}
