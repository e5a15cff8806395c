package report

import "fmt"

// Strategy is a policy that all members could have used, with its outcome as estimated from the
// records.
type Strategy struct {
	Name      string
	Attempts  string // attempts that the endpoints would have received
	Succeeded string // calls that would have succeeded
	Basis     string // the assumptions of the estimate, or why there is none
}

const (
	unknown       = "not known"
	sameResponses = "if the endpoints had responded to the rest as they did. With less load they might have recovered sooner, which the records cannot show"

	// minShadowSample is the number of would-be rejections in shadow mode that is needed to
	// estimate the outcome of the calls that enforcing members rejected.
	minShadowSample = 50
)

// Strategies compares what happened with the estimated outcomes of other strategies.
func (s *Sums) Strategies() []Strategy {
	return []Strategy{s.happened(), s.coordinated(), s.standalone(), s.withoutRetries()}
}

func (s *Sums) happened() Strategy {
	w := Strategy{"As it was", number(s.attempts()), number(s.ok()), "counted"}
	if n := s.Enforcing.Diverted + s.Shadow.Diverted; n > 0 {
		w.Basis += fmt.Sprintf(", without %s that went on to another endpoint", count(n, "call"))
	}
	return w
}

// coordinated estimates the outcome if all members had enforced the cluster's decisions.
func (s *Sums) coordinated() Strategy {
	w := Strategy{Name: "All replicas follow the cluster"}
	if !s.clustered {
		w.Name = "No replica is in shadow mode"
	}
	if s.Shadow.Members() == 0 {
		w.Attempts = number(s.attempts())
		w.Succeeded = number(s.ok())
		w.Basis = "that is what happened"
		return w
	}
	attempts := clampedSub(s.attempts(), all(s.Would.Refuse)+all(s.Would.Hold))
	ok := clampedSub(s.ok(), s.Would.Refuse.OK+s.Would.Hold.OK)
	w.Attempts = number(attempts)
	w.Succeeded = number(ok)
	w.Basis = sameResponses
	if own := s.Shadow.Refused; own > 0 {
		// A replica's own rejections also hide an endpoint's recovery from the cluster, so a
		// restriction ends later in shadow mode than it would otherwise.
		who := "local breakers"
		if own > s.Shadow.ByBreaker {
			who = "the replicas in shadow mode"
		}
		w.Attempts = fmt.Sprintf("%s to %s", number(attempts), number(attempts+own))
		w.Succeeded = fmt.Sprintf("%s to %s", number(ok), number(ok+clampedSub(own, s.Shadow.RejectedWhileDown)))
		w.Basis = fmt.Sprintf("%s rejected %s, which %s would have admitted as soon as the endpoint had recovered; and only %s", who, count(own, "call"), s.Who(), sameResponses)
		if s.Shadow.RejectedWhileDown > 0 {
			w.Basis = fmt.Sprintf("%s rejected %s, %s of them while no call succeeded. %s would have admitted these as soon as the endpoint had recovered; and only %s", who, count(own, "call"), number(s.Shadow.RejectedWhileDown), Capital(s.Who()), sameResponses)
		}
	}
	if s.Would.Divert > 0 {
		w.Basis += fmt.Sprintf(". Successes do not include %s that would have gone to another endpoint", count(s.Would.Divert, "rejected call"))
	}
	return w
}

// standalone estimates the outcome if each member had decided by itself, as in shadow mode.
func (s *Sums) standalone() Strategy {
	w := Strategy{Name: "Each replica decides by itself"}
	if !s.clustered {
		w.Name = "Each replica uses only its local breaker and budget"
	}
	refused := s.Refused()
	kept := refused + s.Enforcing.Held
	switch seen := all(s.Would.Refuse); {
	case s.Enforcing.Members() == 0:
		w.Attempts = number(s.attempts())
		w.Succeeded = number(s.ok())
		w.Basis = "that is what happened, since all replicas were in shadow mode"
	case kept == 0:
		w.Attempts = "up to " + number(s.attempts())
		w.Succeeded = "up to " + number(s.ok())
		w.Basis = s.Who() + " rejected nothing; local breakers, which are suspended meanwhile, might have"
	case s.Overridden > 0: // unlike the cluster, an override may reject calls to a healthy endpoint
		w.Attempts, w.Succeeded = unknown, unknown
		w.Basis = fmt.Sprintf("%s rejected %s and %s, and the outcome of those that the override rejected is unknown", s.Refuser(), count(refused, "call"), count(s.Enforcing.Held, "retry"))
	case seen >= minShadowSample:
		w.Attempts = "up to " + number(s.attempts()+kept)
		w.Succeeded = "about " + number(s.ok()+uint64(float64(refused)*float64(s.Would.Refuse.OK)/float64(seen)))
		w.Basis = fmt.Sprintf("the replicas in shadow mode did so: %s of their %s succeeded that the others rejected", share(s.Would.Refuse.OK, seen), count(seen, "call"))
	default:
		w.Attempts, w.Succeeded = unknown, unknown
		tell := "One replica in shadow mode would show it"
		if s.Shadow.Members() > 0 {
			tell = "The replicas in shadow mode made too few such calls for an estimate"
		}
		w.Basis = fmt.Sprintf("%s rejected %s and %s, and their outcome is unknown. %s", s.Who(), count(refused, "call"), count(s.Enforcing.Held, "retry"), tell)
	}
	return w
}

// withoutRetries estimates the outcome if each call had made a single attempt.
func (s *Sums) withoutRetries() Strategy {
	w := Strategy{Name: "No retries", Attempts: number(clampedSub(s.attempts(), s.Retries())), Basis: sameResponses}
	least := clampedSub(s.ok(), s.Retries())
	most := min(clampedSub(s.ok(), s.Would.Hold.OK), clampedSub(s.attempts(), s.Retries()))
	w.Succeeded = number(least)
	if least < most {
		w.Succeeded = fmt.Sprintf("%s to %s", number(least), number(most))
		w.Basis = "the records do not say which successes were retries; and only " + sameResponses
	}
	return w
}
