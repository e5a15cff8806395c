package report

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console/murmurctl/internal/logsummary"
	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// Report is what there is to tell about a period.
type Report struct {
	From, To  time.Time
	Incidents []*Incident           // in the order in which they began
	Says      []*logsummary.Trouble // what logs without records say, the last one first
	Notes     []string              // what was wrong with the input
	Sums
}

// New returns the report about a period. Its days are those of the location of to.
func New(from, to time.Time, records []gossip.Incident, notes []string) *Report {
	r := &Report{From: from.In(to.Location()), To: to, Incidents: Merge(records), Notes: notes}
	for _, x := range r.Incidents {
		x.Began, x.Ended = x.Began.In(to.Location()), x.Ended.In(to.Location())
		r.add(&x.Sums)
	}
	return r
}

// Title names the days of the incidents, or the period if there were none.
func (r *Report) Title() string {
	first, last := r.From, r.To
	if n := len(r.Incidents); n > 0 {
		first, last = r.Incidents[0].Began, r.Incidents[n-1].Began
	}
	const day, year = "2 January", " 2006"
	from, to := first.Format(day), last.Format(day+year)
	switch {
	case first.Format(day+year) == to:
		return "Incidents of " + to
	case first.Year() != last.Year():
		from += first.Format(year)
	case first.Month() == last.Month():
		from = first.Format("2")
	}
	return fmt.Sprintf("Incidents from %s to %s", from, to)
}

// Summary answers first what people ask first.
func (r *Report) Summary() (told []string) {
	if len(r.Incidents) == 0 && len(r.Says) > 0 {
		return []string{"The logs have no records of incidents, which tell more, but they say what was wrong with services:"}
	}
	if len(r.Incidents) == 0 {
		return []string{"There is no record of an incident. Either there was none, or it is not over: that takes ten seconds without a restriction while calls are made. Or the records are elsewhere: they are in gossip.Config.IncidentFile of each replica, in its log at the level INFO (DEBUG if it has set no handler for slog), and the last 100 in its console."}
	}
	last := r.Incidents[len(r.Incidents)-1]
	told = append(told, fmt.Sprintf("There %s of %s, recorded by %s. The last one began on %s: %s. Calls at other times are not in the records; none of those are refused.",
		there(len(r.Incidents), "incident"), count(uint64(len(r.Services())), "service"), count(uint64(r.Members()), "replica"), last.Began.Format("2 January at 15:04:05"), last.Says()))
	decides, followed := "the cluster decides, and decides about its own calls by itself", "followed the cluster. It refused"
	if !r.clustered {
		decides, followed = "it would decide, and makes its calls by its breakers and its retry budget all the same", "had no cluster, and decided alone. That refused"
	}
	if r.Watched.Members() > 0 {
		n := all(r.Would.Refuse)
		s := fmt.Sprintf("%s only watched: in shadow mode a replica hears what %s. %s would have refused %s of these %s during incidents.",
			count(uint64(r.Watched.Members()), "replica"), decides, Capital(r.Who()), none(n), count(r.Watched.Wanted, "call"))
		if n > 0 {
			s += fmt.Sprintf(" %s of those failed anyway. %s (%s) succeeded. Refusing those would have been wrong, unless it was overload, where fewer calls leave room for the others.", number(r.Would.Refuse.Failed), number(r.Would.Refuse.OK), share(r.Would.Refuse.OK, n))
		}
		if own := r.Watched.Refused; own > 0 {
			s += fmt.Sprintf(" %s refused by the replicas themselves.", were(own, "further call"))
		}
		if m := r.Would.Miss; m.Sent+m.Lost > 0 {
			s += fmt.Sprintf(" They sent %s to another endpoint by themselves, of which %s would have sent %s to the one in trouble and refused the others. So if they had followed, up to %s would have failed that succeeded.",
				count(m.Sent+m.Lost, "call"), r.Who(), number(m.Sent), count(r.Lost(), "call"))
		}
		if n += all(r.Would.Hold); n > 0 {
			s += fmt.Sprintf(" The endpoints would have been spared %s of %s.", number(n), count(r.Watched.Attempts, "attempt"))
		}
		told = append(told, s+byClass(all(r.Would.Refuse), "calls that would have been refused", &r.Would.ByClass))
	}
	if f := &r.Followed; f.Members() > 0 {
		whose := "their"
		if f.Members() == 1 {
			whose = "its"
		}
		if r.Ordered > 0 {
			followed = "followed the cluster. It or an operator's order refused"
		}
		s := fmt.Sprintf("%s %s %s of %s %s during incidents", count(uint64(f.Members()), "replica"), followed, none(r.Refused()), whose, count(f.Wanted, "call"))
		if r.Ordered > 0 {
			s += fmt.Sprintf(", %s of these in incidents with such an order", number(r.Ordered))
		}
		if f.Diverted > 0 {
			s += fmt.Sprintf("; %s of the refused and failed calls went on to another endpoint", number(f.Diverted))
		}
		s += "."
		if f.ByBreaker > 0 {
			s += fmt.Sprintf(" %s refused by the replicas' own breakers.", were(f.ByBreaker, "further call"))
		}
		told = append(told, s+byClass(r.Refused(), "refused calls", &f.ByClass))
	}
	return told
}

// Service is what happened to one service in all of its incidents.
type Service struct {
	Name      string
	Incidents int
	Lasted    time.Duration // all of them together
	Sums
}

// Services returns the services, first those that had the longest incidents.
func (r *Report) Services() (all []*Service) {
	known := map[string]*Service{}
	for _, x := range r.Incidents {
		s := known[x.Service]
		if s == nil {
			s = &Service{Name: textutil.Printable(x.Service)}
			known[x.Service] = s
			all = append(all, s)
		}
		s.Incidents++
		s.Lasted += x.Ended.Sub(x.Began)
		s.add(&x.Sums)
	}
	slices.SortStableFunc(all, func(a, b *Service) int { return cmp.Compare(b.Lasted, a.Lasted) })
	return all
}

// Day is the incidents that began on one day.
type Day struct {
	Date      time.Time // its beginning
	Incidents []*Incident
}

// Days returns the days on which incidents began, the last one first.
func (r *Report) Days() (all []Day) {
	for _, x := range r.Incidents {
		y, m, d := x.Began.Date()
		date := time.Date(y, m, d, 0, 0, 0, 0, x.Began.Location())
		if n := len(all); n == 0 || !all[n-1].Date.Equal(date) {
			all = append(all, Day{Date: date})
		}
		last := &all[len(all)-1]
		last.Incidents = append(last.Incidents, x)
	}
	slices.Reverse(all)
	return all
}
