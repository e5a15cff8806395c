package incident

import "github.com/murmuration-go/murmuration/inspect"

// AddCalls adds the counts of c to sum.
func AddCalls(sum, c *inspect.IncidentCalls) {
	sum.Wanted += c.Wanted
	sum.Attempts += c.Attempts
	sum.Failed += c.Failed
	sum.Retries += c.Retries
	sum.Refused += c.Refused
	sum.ByBreaker += c.ByBreaker
	sum.Held += c.Held
	sum.Denied += c.Denied
	sum.Diverted += c.Diverted
	addClasses(&sum.ByClass, &c.ByClass)
}

// AddWould adds the counts of w to sum.
func AddWould(sum, w *inspect.ShadowCalls) {
	sum.Refuse.OK += w.Refuse.OK
	sum.Refuse.Failed += w.Refuse.Failed
	sum.Hold.OK += w.Hold.OK
	sum.Hold.Failed += w.Hold.Failed
	sum.Divert += w.Divert
	sum.Miss.Sent += w.Miss.Sent
	sum.Miss.Lost += w.Miss.Lost
	addClasses(&sum.ByClass, &w.ByClass)
}

func addClasses(sum, n *inspect.ClassCounts) {
	sum.CriticalPlus += n.CriticalPlus
	sum.Critical += n.Critical
	sum.SheddablePlus += n.SheddablePlus
	sum.Sheddable += n.Sheddable
}
