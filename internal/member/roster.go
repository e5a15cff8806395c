package member

import (
	"slices"

	"github.com/murmuration-go/murmuration/internal/rendezvous"
)

// Roster is a list of live members. It is made once per change and shared by any number of
// members. It never changes, so any goroutine may read it. For that reason it does not remember
// stewards either: members ask for them only once per service and change, and a cache would need
// a lock. The zero value is an empty list.
type Roster struct {
	members  []rendezvous.Member // sorted by name, without duplicates
	sharers  []rendezvous.Member // those that share quotas
	has      map[string]bool     // the names of members, since every message is checked against them
	missing  int
	programs map[string]string // by member, for those that tell theirs
}

// NewRoster returns a list with the given names, in any order. It does not keep the slice.
func NewRoster(names []string) *Roster {
	names = slices.Clone(names)
	slices.Sort(names)
	names = slices.Compact(names)
	all := rendezvous.List(names)
	has := make(map[string]bool, len(names))
	for _, name := range names {
		has[name] = true
	}
	return &Roster{members: all, sharers: all, has: has}
}

// Lack returns a copy of the list which says how many members are missing: they crashed lately
// or were cut off, and did not leave.
func (r *Roster) Lack(missing int) *Roster {
	c := *r
	c.missing = missing
	return &c
}

// Missing returns how many members are missing that did not leave.
func (r *Roster) Missing() int { return r.missing }

// WithUnable returns a copy of the list in which some members know nothing of quotas, because of their release.
func (r *Roster) WithUnable(names []string) *Roster {
	if len(names) == 0 {
		return r
	}
	c := *r
	c.sharers = slices.DeleteFunc(slices.Clone(r.members), func(m rendezvous.Member) bool { return slices.Contains(names, m.Name) })
	return &c
}

// Unable returns the names of the members that know nothing of quotas.
func (r *Roster) Unable() (names []string) {
	if len(r.sharers) < len(r.members) {
		for _, m := range r.members {
			if !slices.ContainsFunc(r.sharers, func(s rendezvous.Member) bool { return s.Name == m.Name }) {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// Sharers returns how many live members share quotas, how many members are missing that did not leave, and the stewards of
// a quota.
func (r *Roster) Sharers(quota string) (live, missing int, stewards []string) {
	return len(r.sharers), r.missing, rendezvous.Top(r.sharers, quota)
}

// WithPrograms returns a copy of the list that also has the names of the members' programs, by member. It
// keeps the map.
func (r *Roster) WithPrograms(programs map[string]string) *Roster {
	c := *r
	c.programs = programs
	return &c
}

// Programs returns the names of the members' programs, by member. Nobody may change the map.
func (r *Roster) Programs() map[string]string { return r.programs }

// Program returns the name of a member's program, or "" if the member does not tell it.
func (r *Roster) Program(member string) string { return r.programs[member] }

// Has reports whether the name is on the list.
func (r *Roster) Has(name string) bool { return r.has[name] }

// Len returns the number of members.
func (r *Roster) Len() int { return len(r.members) }

// Names returns the members' names, sorted, in a new slice.
func (r *Roster) Names() []string {
	names := make([]string, len(r.members))
	for i, m := range r.members {
		names[i] = m.Name
	}
	return names
}

// Top returns the stewards of a service, best first.
func (r *Roster) Top(service string) []string { return rendezvous.Top(r.members, service) }

// Replicas returns how many of the members run the program of one of them, itself included. Members that do not tell theirs may run any.
func (r *Roster) Replicas(of string) (n int) {
	own := r.programs[of]
	for _, m := range r.members {
		if p := r.programs[m.Name]; p == own || p == "" || own == "" {
			n++
		}
	}
	return n
}
