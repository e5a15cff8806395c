package member

import (
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/internal/model/quorum"
)

// List says who is in the cluster.
type List struct {
	Names    []string          // of the live members, in any order
	Programs map[string]string // by member, for those that tell theirs
	Unable   []string          // the members that know nothing of quotas, because of their release
	Unpooled []string          // the members whose release has no shared retry budget
	Missing  int               // how many members crashed lately or were cut off, and did not leave
}

// Roster is a List that is prepared for use. It is made once per change and shared by any number of
// members. It never changes, so any goroutine may read it. For that reason it does not remember
// stewards either: members ask for them only once per service and change, and a cache would need
// a lock. The zero value is an empty list.
type Roster struct {
	List                    // with the names sorted, and each once
	members []quorum.Member // in the same order
	sharers []quorum.Member // those that share quotas
	poolers []quorum.Member // those that share retry budgets
	has     map[string]bool // the names of members, since every message is checked against them
}

// NewRoster returns the Roster of a List that has only names.
func NewRoster(names []string) *Roster { return List{Names: names}.Roster() }

// Roster prepares the list. It keeps all of it but the slice of names.
func (l List) Roster() *Roster {
	l.Names = slices.Compact(slices.Sorted(slices.Values(l.Names)))
	r := &Roster{List: l, members: quorum.List(l.Names), has: make(map[string]bool, len(l.Names))}
	for _, name := range l.Names {
		r.has[name] = true
	}
	if r.sharers = r.members; len(l.Unable) > 0 {
		r.sharers = slices.DeleteFunc(slices.Clone(r.members), func(m quorum.Member) bool { return slices.Contains(l.Unable, m.Name) })
	}
	if r.poolers = r.members; len(l.Unpooled) > 0 {
		r.poolers = slices.DeleteFunc(slices.Clone(r.members), func(m quorum.Member) bool { return slices.Contains(l.Unpooled, m.Name) })
	}
	return r
}

// BudgetStewards returns the stewards of a retry budget, given its BudgetName. Unless releases are
// mixed they are those of its service, so one message carries the reports about both.
func (r *Roster) BudgetStewards(name string) []string {
	return quorum.Top(r.poolers, strings.TrimPrefix(name, budgetPrefix))
}

// BudgetSharers returns how many members share their retry budgets with one of them, itself included.
func (r *Roster) BudgetSharers(with string) (n int) {
	for _, m := range r.poolers {
		if r.Programs[m.Name] == r.Programs[with] {
			n++
		}
	}
	return n
}

// Sharers returns how many live members share quotas, how many members are missing that did not leave, and the stewards of
// a quota.
func (r *Roster) Sharers(quota string) (live, missing int, stewards []string) {
	return len(r.sharers), r.Missing, quorum.Top(r.sharers, quota)
}

// Program returns the name of a member's program, or "" if the member does not tell it.
func (r *Roster) Program(member string) string { return r.Programs[member] }

// Has reports whether the name is on the list.
func (r *Roster) Has(name string) bool { return r.has[name] }

// Len returns the number of members.
func (r *Roster) Len() int { return len(r.members) }

// Top returns the stewards of a service, best first.
func (r *Roster) Top(service string) []string { return quorum.Top(r.members, service) }

// replicas returns how many of the members run the program of one of them, itself included. Members that do not tell theirs may run any.
func (r *Roster) replicas(of string) (n int) {
	own := r.Programs[of]
	for _, m := range r.members {
		if p := r.Programs[m.Name]; p == own || p == "" || own == "" {
			n++
		}
	}
	return n
}
