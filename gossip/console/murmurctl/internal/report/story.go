package report

import (
	"fmt"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Story tells what happened, in paragraphs for somebody who was not there.
func (x *Incident) Story() (told []string) {
	for _, s := range []string{outcomes(x.Callers), x.where(), x.cause(), x.avoided(), x.named(), x.course(), x.followed(), x.watched(), x.both(), x.gaps()} {
		if s != "" {
			told = append(told, s)
		}
	}
	return told
}

const mostNamed = 10

// where names the endpoints, unless Says does.
func (x *Incident) where() string {
	at := x.endpoints(func(*gossip.Incident) bool { return true })
	if len(at) == 1 && (at[0] == x.Service || strings.Contains(x.Says(), textutil.Printable(at[0]))) {
		return ""
	}
	if n := len(at) - mostNamed; n > 0 {
		at = append(at[:mostNamed], fmt.Sprintf("%d others", n))
	}
	return "Affected endpoints: " + textutil.Printable(strings.Join(at, ", ")) + "."
}

// cause says who found the incident, and on what evidence.
func (x *Incident) cause() string {
	by := func(s model.Source) *gossip.Incident {
		return x.first(func(r *gossip.Incident) bool { return r.FoundBy == s })
	}
	if r := x.first(func(r *gossip.Incident) bool { return !r.Decided.IsZero() && r.Evidence.Steward != "" }); r != nil {
		e := &r.Evidence
		told := "The cluster detected it" + on(e) + "."
		if e.Reporters > 1 {
			told = fmt.Sprintf("The cluster detected it from the reports of %d replicas%s.", e.Reporters, on(e))
		}
		if early := by(model.SourceLocal); early != nil && early.BreakerOpen > 0 && early.Began.Add(time.Second).Before(r.Decided) {
			told += fmt.Sprintf(" By then the local breaker of a replica had been open for %s.", clock.Format(r.Decided.Sub(early.Began)))
		}
		return told
	}
	if r := x.first(func(r *gossip.Incident) bool { return r.Override != "" }); r != nil {
		return "An override was in force: " + textutil.Printable(r.Override) + "."
	}
	if r := x.first(func(r *gossip.Incident) bool { return r.Alone && (r.Dimmed > 0 || r.Retries != coord.RetryAll) }); r != nil {
		return "The replica detected it by itself" + on(&r.Evidence) + "."
	}
	if r := x.first(func(r *gossip.Incident) bool { return r.FoundBy == model.SourceLocal && r.Evidence.State != "" }); r != nil {
		return "A replica detected it by itself" + on(&r.Evidence) + "."
	}
	if r := by(model.SourceLocal); r != nil {
		told := "Only local breakers stopped calls."
		if x.clustered {
			told = "Only local breakers stopped calls; the cluster did not."
		}
		if r.Evidence.Outcomes > 0 {
			told += " When the first one opened, " + r.Evidence.String() + "."
		}
		if x.clustered && x.Members() == 1 {
			told += lookThere(r)
		}
		return told
	}
	return "The cluster restricted it; the records do not say why."
}

// avoided says that first attempts avoided some endpoints.
func (x *Incident) avoided() string {
	r := x.bad()
	if r == nil {
		return ""
	}
	whom := "it"
	switch at := x.endpoints(func(r *gossip.Incident) bool { return r.Avoided > 0 }); {
	case len(at) > 1:
		whom = fmt.Sprintf("%d pods", len(at))
	case x.where() != "":
		whom = textutil.Printable(at[0])
	}
	if x.Followed.Members() == 0 {
		whom += ", or would have without shadow mode,"
	}
	told := fmt.Sprintf("Outlier detection ejected %s for %s.",
		whom, clock.Format(x.longest(func(r *gossip.Incident) time.Duration { return r.Avoided })))
	if x.clustered && x.Members() == 1 && r.Decided.IsZero() {
		told += " The cluster did not confirm that." + lookThere(r)
	}
	return told
}

// lookThere says where else than at the endpoint the cause may be if only one member has seen trouble.
func lookThere(r *gossip.Incident) string {
	return fmt.Sprintf(" Also check %s and its network path.", textutil.Printable(r.Member))
}

// on adds what a decision rests on, in the words that errors have for it.
func on(e *gossip.Evidence) string {
	if e.Outcomes == 0 {
		return ""
	}
	return ": " + e.String()
}

// course says what was or would have been ordered, and for how long.
func (x *Incident) course() string {
	were, lasted := "were", "The restriction lasted"
	if x.Followed.Members() == 0 {
		were, lasted = "would have been", "The restriction would have lasted"
	}
	phi := x.lowest()
	dimmed := x.longest(func(r *gossip.Incident) time.Duration { return r.Dimmed })
	mode := coord.RetryAll
	for i := range x.Records {
		mode = max(mode, x.Records[i].Retries)
	}
	var told string
	switch {
	case phi == 1 && x.bad() != nil:
		return "" // that it was avoided says more than what held for the few calls that it still got
	case phi == 0:
		told = fmt.Sprintf("For a time no calls %s admitted.", were)
	case phi < 1:
		told = fmt.Sprintf("At worst %s of the calls %s admitted.", percent(phi), were)
	case mode == coord.RetryNone:
		return fmt.Sprintf("All calls %s admitted, but no retries.", were)
	case mode == coord.RetryRatio:
		return fmt.Sprintf("All calls %s admitted, and one retry for ten of them.", were)
	default:
		return ""
	}
	if dimmed == 0 {
		return told
	}
	told += fmt.Sprintf(" %s %s", lasted, clock.Format(dimmed))
	if back := x.longest(func(r *gossip.Incident) time.Duration { return r.Recovery }); back > 0 {
		told += fmt.Sprintf("; in the last %s of that traffic was restored gradually", clock.Format(min(back, dimmed)))
	}
	return told + "."
}

// followed says what became of the calls of those who did as the cluster decided.
func (x *Incident) followed() string {
	s := &x.Followed
	if s.Members() == 0 {
		return ""
	}
	told := x.calls(s, "followed the cluster")
	if n := less(s.Refused, s.ByBreaker); n > 0 {
		told += fmt.Sprintf(" %s rejected by %s.", were(n, "first attempt"), x.Refuser()) + byClass(n, "rejected attempts", &s.ByClass)
	}
	if s.Diverted > 0 {
		told += fmt.Sprintf(" %s went on to another endpoint.", count(s.Diverted, "call"))
	}
	told += fmt.Sprintf(" %s sent", were(s.Retries, "retry"))
	var not []string
	if s.Held > 0 {
		not = append(not, some(s.Held)+" not, because retries were off")
	}
	if s.Denied > 0 {
		not = append(not, some(s.Denied)+" not, because the budget was empty")
	}
	if len(not) > 0 {
		told += "; " + strings.Join(not, ", and ")
	}
	return told + "."
}

// watched says what became of the calls of those in shadow mode, and what the cluster would have done.
func (x *Incident) watched() string {
	s, w := &x.Watched, &x.Would
	if s.Members() == 0 {
		return ""
	}
	told := x.calls(s, "ran in shadow mode")
	if n := less(s.Refused, s.ByBreaker); n > 0 {
		told += fmt.Sprintf(" %s rejected by a replica that had throttled the endpoint by itself.", were(n, "call"))
	}
	switch n := all(w.Refuse); {
	case n == 0:
		told += fmt.Sprintf(" %s would have rejected none of them.", Capital(x.Who()))
	case w.Refuse.OK == 0:
		told += fmt.Sprintf(" %s would have rejected %s. All of these failed anyway.", Capital(x.Who()), count(n, "call"))
	default:
		told += fmt.Sprintf(" %s would have rejected %s. %s of these failed anyway, and %s (%s) succeeded: rejecting those would have been wrong, unless it had freed capacity for others.",
			Capital(x.Who()), count(n, "call"), number(w.Refuse.Failed), number(w.Refuse.OK), share(w.Refuse.OK, n))
	}
	told += byClass(all(w.Refuse), "calls that would have been rejected", &w.ByClass)
	if w.Divert > 0 {
		told += fmt.Sprintf(" Another endpoint had capacity for %s of them.", number(w.Divert))
	}
	if s.Retries > 0 {
		told += fmt.Sprintf(" %s sent", were(s.Retries, "retry"))
		if n := all(w.Hold); n > 0 {
			told += fmt.Sprintf("; %s would have allowed %s of them, and of the others %s succeeded", x.Who(), number(less(s.Retries, n)), number(w.Hold.OK))
		}
		told += "."
	}
	return told
}

// both says how many members followed the cluster for a part of the time, and only watched for the rest.
func (x *Incident) both() string {
	n := uint64(x.Followed.Members() + x.Watched.Members() - x.Members())
	if n == 0 {
		return ""
	}
	return count(n, "replica") + " did both, one after the other, for example during a local-rules override."
}

// calls says how many calls some members wanted to make, and how they went.
func (x *Incident) calls(s *Side, did string) string {
	who := "The replica"
	if n := s.Members(); n > 1 {
		who = fmt.Sprintf("The %d replicas", n)
	}
	if x.Followed.Members() > 0 && x.Watched.Members() > 0 || did == "ran in shadow mode" {
		who += " that " + did
	}
	told := fmt.Sprintf("%s directed %s to the affected endpoints. %s of %s failed.", who, count(s.Wanted, "call"), number(s.Failed), count(s.Attempts, "attempt"))
	if s.ByBreaker > 0 {
		told += fmt.Sprintf(" %s rejected by a local breaker.", were(s.ByBreaker, "first attempt"))
	}
	return told
}

// gaps says what the records lack.
func (x *Incident) gaps() string {
	var told []string
	most, cut := 0, 0
	for i := range x.Records {
		most = max(most, x.Records[i].Evidence.Reporters)
		if x.Records[i].Cut {
			cut++
		}
	}
	if n := x.Members(); most > n {
		told = append(told, fmt.Sprintf("At least %d replicas called the endpoint, but there are records of only %d. The numbers are those of the latter.", most, n))
	}
	if cut > 0 {
		told = append(told, fmt.Sprintf("%s calling the endpoint before it was over.", count(uint64(cut), "replica stopped", "replicas stopped")))
	}
	return strings.Join(told, " ")
}
