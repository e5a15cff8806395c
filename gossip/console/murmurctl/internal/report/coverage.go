package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/internal/base/textutil"
)

// This file says whose calls the counts of an incident cover. Every member records a root cause, but
// counts only its own calls, so the records of a bystander have no counts.

// Coverage says whose calls are counted, and which affected programs are missing. Only affected members make
// a record without a root cause, so others are known to be missing only from its evidence.
func (g *Group) Coverage() string {
	if g.cause.Kind == "" {
		reporters := g.shown.Evidence.Reporters
		return when(reporters > g.Members(), fmt.Sprintf("The counts cover the calls of %d of at least %d replicas.", g.Members(), reporters))
	}
	text := "No calls are counted, because those of " + replicas(g.recorders) + " were not affected."
	if counted := g.counted(); len(counted) > 0 {
		text = "The counts cover the calls of " + replicas(counted) + "."
	}
	if missing := g.Uncounted(); len(missing) > 0 {
		text += " For the calls of " + strings.Join(missing, ", ") + ", add their consoles or logs."
	}
	return textutil.Printable(text)
}

// counted returns the programs of the members whose calls are counted, by member.
func (g *Group) counted() map[string]string {
	programs := map[string]string{}
	for member := range g.members {
		programs[member] = g.recorders[member]
	}
	return programs
}

// Uncounted returns the affected programs of which no member's calls are counted.
func (g *Group) Uncounted() []string {
	missing := slices.Clone(g.cause.Affected)
	for _, program := range g.counted() {
		missing = slices.DeleteFunc(missing, func(name string) bool { return name == program })
	}
	return missing
}

// replicas names a single member, and counts several. programs has the program of each member, if it is known.
func replicas(programs map[string]string) string {
	who := count(uint64(len(programs)), "replica")
	if len(programs) == 1 {
		who = "the replica " + slices.Collect(maps.Keys(programs))[0]
	}
	names := slices.Compact(slices.Sorted(maps.Values(programs)))
	if slices.Contains(names, "") {
		return who
	}
	return who + " of " + strings.Join(names, ", ")
}
