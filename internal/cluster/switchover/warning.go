package switchover

// Problem is something that the Machine cannot resolve, but the program's author can.
type Problem uint8

// The problems. The comments say what Warning.About names.
const (
	LeftByCheck       Problem = iota // an entry that was skipped or left only because of its check
	StartedInMinority                // the entry that was chosen without a majority of Config.FleetSize
	SeparateProgram                  // a member with the same entry names, which has its own Choice
	OtherPorts                       // a member that shares the Choice only because of its hosts
	TooManyEntries                   // nothing; the list is longer than MaxEntries
)

// Warning reports the first occurrence of a Problem.
type Warning struct {
	Problem Problem
	About   string
}

// TakeWarnings returns the new warnings, and forgets them.
func (m *Machine) TakeWarnings() []Warning {
	warnings := m.warnings
	m.warnings = nil
	return warnings
}

func (m *Machine) warn(p Problem, about string) {
	if m.warned[p] {
		return
	}
	m.warned[p] = true
	m.warnings = append(m.warnings, Warning{p, about})
}

// warnOfCheck reports that only its check speaks against an entry. A check that was written for
// standbys looks exactly like one that has found a stale primary.
func (m *Machine) warnOfCheck(entry int) {
	if m.checks[m.ids[entry]].result == Standby {
		return // The program knows that its check decides which entry is the primary.
	}
	m.warn(LeftByCheck, m.endpoints[entry])
}
