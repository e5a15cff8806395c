package wire

import "hash/fnv"

// ProgramOf returns the number that stands for a program in verdicts. It is never 0. For members that do not tell their
// program, whose name is empty here, it is 1.
func ProgramOf(name string) uint32 {
	if name == "" {
		return 1
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(name))
	return max(h.Sum32(), 2)
}

// Concerns reports whether the verdict is for the members that run a program. Stewards of earlier releases decide for all
// members, and name no program or that of whom they write to.
func (row *VerdictRow) Concerns(program string) bool {
	return row.Program == 0 || row.Program == ProgramOf(program)
}
