package report

import "fmt"

// Way is how all members could have called, and what would have come of it as far as the records tell.
type Way struct {
	Name      string
	Attempts  string // that the endpoints would have got
	Succeeded string // calls
	Because   string // what that rests on, or why it is not known
}

const (
	unknown = "not known"
	asWas   = "if the endpoints had responded to the rest as they did. With less load they might have recovered sooner, which the records cannot show"

	// enough is how many calls of members that watched must have been refused otherwise, to say how the
	// refused calls of others would have ended.
	enough = 50
)

// Ways compares what happened with the other ways in which the same calls could have been made.
func (s *Sums) Ways() []Way {
	return []Way{s.happened(), s.coordinated(), s.alone(), s.withoutRetries()}
}

func (s *Sums) happened() Way {
	w := Way{"As it was", number(s.attempts()), number(s.ok()), "counted"}
	if n := s.Followed.Diverted + s.Watched.Diverted; n > 0 {
		w.Because += fmt.Sprintf(", without %s that went on to another endpoint", count(n, "call"))
	}
	return w
}

// coordinated is the way in which all members follow the cluster.
func (s *Sums) coordinated() Way {
	w := Way{Name: "All replicas follow the cluster"}
	if !s.clustered {
		w.Name = "No replica is in shadow mode"
	}
	if s.Watched.Members() == 0 {
		w.Attempts, w.Succeeded, w.Because = number(s.attempts()), number(s.ok()), "that is what happened"
		return w
	}
	attempts, ok := less(s.attempts(), all(s.Would.Refuse)+all(s.Would.Hold)), less(s.ok(), s.Would.Refuse.OK+s.Would.Hold.OK)
	w.Attempts, w.Succeeded, w.Because = number(attempts), number(ok), asWas
	if own := s.Watched.Refused; own > 0 {
		// What a replica refuses by itself also keeps from the cluster that an endpoint is well again, so
		// it ends a restriction later in shadow mode than otherwise.
		who := "local breakers"
		if own > s.Watched.ByBreaker {
			who = "the replicas in shadow mode"
		}
		w.Attempts, w.Succeeded = fmt.Sprintf("%s to %s", number(attempts), number(attempts+own)), fmt.Sprintf("%s to %s", number(ok), number(ok+less(own, s.Watched.Vain)))
		w.Because = fmt.Sprintf("%s rejected %s, which %s would have admitted as soon as the endpoint had recovered; and only %s", who, count(own, "call"), s.Who(), asWas)
		if s.Watched.Vain > 0 {
			w.Because = fmt.Sprintf("%s rejected %s, %s of them while no call succeeded. %s would have admitted these as soon as the endpoint had recovered; and only %s", who, count(own, "call"), number(s.Watched.Vain), Capital(s.Who()), asWas)
		}
	}
	if s.Would.Divert > 0 {
		w.Because += fmt.Sprintf(". Successes do not include %s that would have gone to another endpoint", count(s.Would.Divert, "rejected call"))
	}
	return w
}

// alone is the way in which each member does what it does in shadow mode.
func (s *Sums) alone() Way {
	w := Way{Name: "Each replica decides by itself"}
	if !s.clustered {
		w.Name = "Each replica uses only its local breaker and budget"
	}
	refused := s.Refused()
	kept := refused + s.Followed.Held
	switch seen := all(s.Would.Refuse); {
	case s.Followed.Members() == 0:
		w.Attempts, w.Succeeded, w.Because = number(s.attempts()), number(s.ok()), "that is what happened, since all replicas were in shadow mode"
	case kept == 0:
		w.Attempts, w.Succeeded = "up to "+number(s.attempts()), "up to "+number(s.ok())
		w.Because = s.Who() + " rejected nothing; local breakers, which are suspended meanwhile, might have"
	case s.Ordered > 0: // what an operator refuses may be well, unlike what the cluster refuses
		w.Attempts, w.Succeeded = unknown, unknown
		w.Because = fmt.Sprintf("%s rejected %s and %s, and the outcome of those that the override rejected is unknown", s.Refuser(), count(refused, "call"), count(s.Followed.Held, "retry"))
	case seen >= enough:
		w.Attempts = "up to " + number(s.attempts()+kept)
		w.Succeeded = "about " + number(s.ok()+uint64(float64(refused)*float64(s.Would.Refuse.OK)/float64(seen)))
		w.Because = fmt.Sprintf("the replicas in shadow mode did so: %s of their %s succeeded that the others rejected", share(s.Would.Refuse.OK, seen), count(seen, "call"))
	default:
		w.Attempts, w.Succeeded = unknown, unknown
		tell := "One replica in shadow mode would show it"
		if s.Watched.Members() > 0 {
			tell = "The replicas in shadow mode made too few such calls for an estimate"
		}
		w.Because = fmt.Sprintf("%s rejected %s and %s, and their outcome is unknown. %s", s.Who(), count(refused, "call"), count(s.Followed.Held, "retry"), tell)
	}
	return w
}

// withoutRetries is the way in which each call has one attempt.
func (s *Sums) withoutRetries() Way {
	w := Way{Name: "No retries", Attempts: number(less(s.attempts(), s.Retries())), Because: asWas}
	least, most := less(s.ok(), s.Retries()), min(less(s.ok(), s.Would.Hold.OK), less(s.attempts(), s.Retries()))
	if w.Succeeded = number(least); least < most {
		w.Succeeded = fmt.Sprintf("%s to %s", number(least), number(most))
		w.Because = "the records do not say which successes were retries; and only " + asWas
	}
	return w
}
