// Package records finds the records of incidents in whatever users have: the file that
// gossip.Config.IncidentFile names, and logs in which the lines about incidents are a few among many.
package records

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console/murmurctl/internal/logsummary"
	"github.com/murmuration-go/murmuration/internal/monitor/incident"
)

// Set is a set of records. The zero Set is empty and ready for use.
type Set struct {
	all map[string]gossip.Incident // by their ID

	Again  int   // records that were there already
	Later  int   // records that were left out, because a later release gives their fields another meaning
	Broken int   // lines that seem to be records, but cannot be read
	First  error // says what is wrong with the first of those
	Told   int   // lines that tell of trouble with an endpoint, as a log has them beside the records

	TooLong      int    // lines, or JSON values over several lines, that exceed MaxLineMB
	FirstTooLong string // the file and line number of the first of those

	Says []logsummary.Line          // what logs say of services, for people
	said map[logsummary.Line]string // in which file that was first
}

// All returns the records in the order in which they began. It leaves out the interim record of an
// incident whose final record is there too.
func (s *Set) All() []gossip.Incident {
	type incidentKey struct {
		member, service, endpoint string
		began                     int64
	}
	keyOf := func(r *gossip.Incident) incidentKey {
		return incidentKey{r.Member, r.Service, r.Endpoint, r.Began.UnixMilli()}
	}
	final := map[incidentKey]bool{}
	all := make([]gossip.Incident, 0, len(s.all))
	for _, r := range s.all {
		all = append(all, r)
		if !r.Ongoing {
			final[keyOf(&r)] = true
		}
	}
	all = slices.DeleteFunc(all, func(r gossip.Incident) bool { return r.Ongoing && final[keyOf(&r)] })
	slices.SortFunc(all, func(a, b gossip.Incident) int {
		return cmp.Or(a.Began.Compare(b.Began), cmp.Compare(a.ID, b.ID))
	})
	return all
}

// Add adds a record. It returns an error if the record cannot be true.
func (s *Set) Add(r gossip.Incident) error {
	switch {
	case r.Version > incident.Version:
		s.Later++
		return nil
	case r.Service == "" || r.Began.IsZero():
		return errors.New("the record has no service or no time")
	case r.Ended.Before(r.Began):
		return errors.New("the record is damaged: its incident ends before it begins")
	}
	r.LowestPhi = min(max(r.LowestPhi, 0), 1)
	if !drawable(r.Course) {
		r.Course = nil
	}
	id := r.ID
	if id == "" {
		id = fmt.Sprint(r.Member, r.Service, r.Endpoint, r.Began.UnixNano())
	}
	if was, ok := s.all[id]; ok {
		s.Again++
		if len(r.Course) <= len(was.Course) { // a log line has no course, but the file has
			return nil
		}
	}
	if s.all == nil {
		s.all = map[string]gossip.Incident{}
	}
	s.all[id] = r
	return nil
}

// drawable reports whether a course runs forward and has numbers that can be.
func drawable(course []gossip.IncidentPoint) bool {
	const most = 1e9 // attempts a second
	at := time.Duration(0)
	for _, p := range course {
		if p.At < at || min(p.Phi, p.Attempts, p.Failed, p.Refused, p.Spared) < 0 || p.Phi > 1 || max(p.Attempts, p.Failed, p.Refused, p.Spared) > most {
			return false
		}
		at = p.At
	}
	return true
}

// Read adds the records of a file: a log, as text or JSON, a file of records, the answer of a console, or what a log
// store has exported, in UTF-8 or UTF-16, and compressed by gzip, bzip2 or zip or not at all. The name is for errors. A
// file that breaks off is read up to there, and what the error says is missing.
func (s *Set) Read(name string, file io.Reader) error {
	return unpack(name, file, 0, s.text)
}

func (s *Set) text(name string, text *bufio.Reader) error {
	head, _ := text.Peek(headLength) // an error comes again when the rest is read
	kind, elsewhere := notText(head), fromConsole(head)
	last, some := 0, false
	err := scan(text, 0, func(line int, f found) {
		last, some = line, some || !f.empty()
		if f.tooLong {
			s.TooLong++
			s.FirstTooLong = cmp.Or(s.FirstTooLong, fmt.Sprintf("%s, line %d", name, line))
		}
		if f.told {
			s.Told++
			for _, l := range f.says {
				if was, ok := s.said[l]; ok && was != name { // two files have the same log
					continue
				}
				if s.said == nil {
					s.said = map[logsummary.Line]string{}
				}
				s.said[l], s.Says = name, append(s.Says, l)
			}
		}
		for i := range f.records {
			if err := s.Add(f.records[i]); err != nil {
				f.faults = append(f.faults, err)
			}
		}
		for _, err := range f.faults {
			s.Broken++
			if s.First == nil {
				s.First = fmt.Errorf("%s, line %d: %w", name, line, err)
			}
		}
	})
	switch {
	case errors.Is(err, gzip.ErrHeader):
		return fmt.Errorf("in %s something else follows the compressed text, because files were joined, so incidents in that are missing; give murmurctl their names instead, as in murmurctl report a.jsonl.gz b.jsonl", name)
	case err != nil:
		return fmt.Errorf("cannot read %s from line %d on, so incidents after that are missing: %w", name, last, err)
	case kind != "" && !some:
		return fmt.Errorf("%s is no text, but seems to be %s; murmurctl reads logs and files of records", name, kind)
	case elsewhere != "" && !some:
		return fmt.Errorf("%s is %s. The records are at api/v1/incidents below the page of a console; or give murmurctl that page's URL with -console", name, elsewhere)
	}
	return nil
}

// Since leaves out the records of incidents that were over before the earliest time of interest, and
// counts them.
func Since(all []gossip.Incident, earliest time.Time) (since []gossip.Incident, older int) {
	for _, r := range all {
		if r.Ended.Before(earliest) {
			older++
		} else {
			since = append(since, r)
		}
	}
	return since, older
}
