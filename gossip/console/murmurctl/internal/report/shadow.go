package report

import "fmt"

// ShadowParagraph says which attempts of replicas in shadow mode would have been rejected, and how they ended.
// It estimates nothing, because the records cannot show how less load would have changed that. It returns ""
// if no replica was in shadow mode.
func (s *Sums) ShadowParagraph() string {
	if !s.InShadowMode() {
		return ""
	}
	w := &s.Would
	who := "the cluster"
	if !s.clustered {
		who = "admission control"
	}
	n := all(w.Refuse)
	text := fmt.Sprintf("At %s in shadow mode, %s would have rejected %s of %s.",
		count(uint64(len(s.shadowMembers)), "replica"), who, number(n), count(s.Shadow.Wanted, "first attempt"))
	if n > 0 {
		text += fmt.Sprintf(" %s of those failed anyway.", number(w.Refuse.Failed))
	}
	if w.Refuse.OK > 0 {
		text += fmt.Sprintf(" %s (%s) succeeded: rejecting those would have been wrong, unless it had freed capacity for others.",
			number(w.Refuse.OK), percent(float64(w.Refuse.OK)/float64(n)))
	}
	if classes := byClass(&w.ByClass); classes != "" {
		text += " The rejections would have included " + classes + "."
	}
	if w.Divert > 0 {
		text += fmt.Sprintf(" Another endpoint had capacity for %s of the rejected attempts.", number(w.Divert))
	}
	if held := all(w.Hold); held > 0 {
		text += fmt.Sprintf(" Of %s, %s would have prevented %s, of which %s succeeded.", count(s.Shadow.Retries, "retry"), who, number(held), number(w.Hold.OK))
	}
	if own := s.Shadow.Refused; own > 0 {
		text += fmt.Sprintf(" The replicas themselves rejected %s.", count(own, "first attempt"))
	}
	if m := w.Miss; m.Sent+m.Lost > 0 {
		text += fmt.Sprintf(" They sent %s to another endpoint by themselves, of which %s would have sent %s to the unhealthy one and rejected the others.",
			count(m.Sent+m.Lost, "call"), who, number(m.Sent))
	}
	return text
}
